/// Hands the backlog of an `InputQueue` to the actor no faster than the actor answers. A pure value.
///
/// Otherwise an actor that answers later would get the whole backlog before its first answer could pause the input.
/// Input need not cause any output, and no event tells that from a late answer. So a wait has a deadline.
///
/// The pace applies once a listener's actor has sent from outside `bytesReceived`. The actor then gets input only while
/// its unanswered input is smaller than a *window*. Each byte of output answers one byte of input. At a deadline, the
/// window grows to four times the unanswered input. With the default output limit, an actor that sends nothing more
/// waits at 512 KiB, 2 MiB and 8 MiB: at most three times for 32 MiB of input, and five times for 512 MiB.
///
/// When late answers have caught up, the window shrinks again, but keeps up to twice the size of the largest answer.
struct InputPace: Sendable {
    private static let waitNanoseconds: UInt64 = 100_000_000

    /// The window shrinks no further. Otherwise each large request would wait for a deadline before it is complete.
    private var keptWindowBytes: Int
    /// Grows at each deadline, until answers catch up. So an actor that never answers waits only a few times in all.
    private var windowBytes: Int
    private var unansweredBytes = 0
    private(set) var deadline: UInt64?

    init(outputLimitBytes: Int) {
        windowBytes = max(1, min(outputLimitBytes / 4, 512 << 10))
        keptWindowBytes = windowBytes
    }

    var allowsInput: Bool { unansweredBytes < windowBytes }

    mutating func countInput(sizeBytes: Int) { unansweredBytes += sizeBytes }

    mutating func countAnswer(sizeBytes: Int, isLate: Bool) {
        guard unansweredBytes > 0 else { return }
        keptWindowBytes = max(keptWindowBytes, min(windowBytes, 2 * sizeBytes))
        unansweredBytes = max(0, unansweredBytes - sizeBytes)
        if isLate, unansweredBytes == 0 { windowBytes = keptWindowBytes }
        if allowsInput { deadline = nil }
    }

    /// Call it in each turn, unless `allowsInput` is true.
    mutating func wait(now: UInt64) {
        guard let time = deadline else { return deadline = now + Self.waitNanoseconds }
        guard now >= time else { return }
        deadline = nil
        windowBytes = 4 * unansweredBytes
    }

    /// No input is paced for now.
    mutating func suspend() {
        unansweredBytes = 0
        deadline = nil
    }
}
