import ConclaveSystem

/// Shows progress on stderr: updated in place up to five times a second on a terminal, otherwise every ten seconds.
package struct ProgressLine {
    private let isTerminal = FileDescriptor.standardError.isTerminal
    private var shownAt = ContinuousClock.now

    package init() {}

    package mutating func show(_ text: @autoclosure () -> String) {
        let now = ContinuousClock.now
        guard now - shownAt >= .milliseconds(isTerminal ? 200 : 10_000) else { return }
        shownAt = now
        clear()
        StandardStreams.writeError(isTerminal ? text() : text() + "\n")
    }

    /// Removes the line from a terminal, so that other output can follow.
    package func clear() { if isTerminal { StandardStreams.eraseErrorLine() } }
}
