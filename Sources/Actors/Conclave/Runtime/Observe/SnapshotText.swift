extension SystemSnapshot: CustomStringConvertible {
    /// The tree, one line for each actor.
    ///
    /// ```text
    /// bank: 3 actors, 2 dead letters, 0 late replies
    /// /
    /// └─ teller  receiving, mailbox 0, 2 restarts
    ///    ├─ alice  handling Message for 1.2 s, mailbox 17 of 100, 4 overflows
    ///    └─ Account  receiving, mailbox 0
    /// ```
    public var description: String {
        let all = actors
        var lines = [
            "\(name): \(counted(all.count - 1, "actor")), \(counted(deadLetterCount, "dead letter")), "
                + "\(counted(lateReplyCount, "late reply", plural: "late replies"))"
                + (isTruncated ? ", not all shown" : "")
        ]
        // Without recursion: a tree may be deeper than the stack.
        var next: [(actor: ActorSnapshot, indent: String, branch: String)] = [(root, "", "")]
        while let (actor, indent, branch) = next.popLast() {
            lines.append(indent + branch + actor.line)
            let below = indent + (branch.isEmpty ? "" : branch == "└─ " ? "   " : "│  ")
            for (position, child) in actor.children.enumerated().reversed() {
                next.append((child, below, position == actor.children.count - 1 ? "└─ " : "├─ "))
            }
        }
        if let addition { lines.append(addition.description) }
        return lines.joined(separator: "\n")
    }
}

extension ActorSnapshot: CustomStringConvertible {
    /// One line, without the children.
    public var description: String { "\(path)  \(facts)" }

    fileprivate var line: String { path == "/" ? "/" : "\(label)  \(facts)" }

    private var facts: String {
        var facts: [String] = []
        if let current {
            facts.append("\(state.rawValue) \(current.type) for \(Self.text(current.age))")
        } else {
            facts.append(state == .waitingForWorker ? "waiting for a worker" : state.rawValue)
        }
        let depth = mailboxDepth.map { $0 >= Self.countLimit ? "\($0) or more" : "\($0)" } ?? "not counted"
        facts.append("mailbox \(depth)" + (mailboxCapacity.map { " of \($0)" } ?? ""))
        if overflowCount > 0 { facts.append(counted(overflowCount, "overflow")) }
        if let details {
            if let failure = details.failure { facts.append("failed: " + "\(failure)".forLog) }
            if details.stashDepth > 0 { facts.append("\(details.stashDepth) stashed") }
            if details.restartCount > 0 { facts.append(counted(details.restartCount, "restart")) }
            if details.timerCount > 0 { facts.append(counted(details.timerCount, "timer")) }
            if details.watcherCount > 0 { facts.append(counted(details.watcherCount, "watcher")) }
            if !details.monitoring.isEmpty { facts.append("monitors \(details.monitoring.joined(separator: " "))") }
            if !details.links.isEmpty { facts.append("linked to \(details.links.joined(separator: " "))") }
        }
        return facts.joined(separator: ", ")
    }

    /// Whole milliseconds below one second, then tenths of a second.
    private static func text(_ age: Duration) -> String {
        let milliseconds = age.nanoseconds / 1_000_000
        if milliseconds < 1000 { return "\(milliseconds) ms" }
        return "\(milliseconds / 1000).\(milliseconds % 1000 / 100) s"
    }
}

private func counted(_ count: Int, _ thing: String, plural: String? = nil) -> String {
    "\(count) \(count == 1 ? thing : plural ?? thing + "s")"
}
