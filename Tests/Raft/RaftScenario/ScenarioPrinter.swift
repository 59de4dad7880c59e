// The text output of scenarios.

import RaftCore

/// Short texts for messages and servers.
enum ScenarioPrinter {
    static func line(_ message: RaftMessage) -> String {
        "\(message.from) -> \(message.to)  \(message.term)  \(text(message.kind))"
    }

    static func text(_ kind: RaftMessage.Kind) -> String {
        switch kind {
        case .preVoteRequest(let last): "pre-vote? log \(text(last))"
        case .preVoteResponse(let granted, _): "pre-vote \(granted ? "granted" : "refused")"
        case .voteRequest(let last, let isTransfer): "vote? log \(text(last))\(isTransfer ? ", by transfer" : "")"
        case .voteResponse(let granted): "vote \(granted ? "granted" : "refused")"
        case .appendEntries(let append):
            "append behind \(text(append.previous)) [\(text(append.entries))] commit \(append.leaderCommit)"
        case .appendAccepted(let match, _, _): "has all up to \(match)"
        case .appendRejected(let previous, let hint, _, _): "lacks \(previous), may agree at \(text(hint))"
        case .entriesLost(let index, _): "lost its entries from \(index) on"
        case .acknowledged(let position, let bound, _): "you had \(text(position)), and may need \(text(bound))"
        case .installSnapshot(let chunk):
            "snapshot \(text(chunk.snapshot.last)), byte \(chunk.offset)\(chunk.isLast ? " to the end" : "")"
        case .snapshotStored(_, _, let next, _): "continues at byte \(next)"
        case .timeoutNow: "stand for election now"
        case .termPassed: "your term has passed"
        case .readIndexRequest: "read index?"
        case .readIndexResponse(_, let index): index.map { "read index \($0)" } ?? "no read index"
        }
    }

    /// Index and term, such as `5:t2`.
    static func text(_ position: LogPosition) -> String { "\(position.index.rawValue):\(position.term)" }

    /// Index, term and content of each entry, such as `2:t1=- 3:t2=x`.
    static func text(_ entries: [LogEntry]) -> String {
        entries.map { entry in
            let content =
                switch entry.kind {
                case .noop: "-"
                case .command: String(decoding: entry.payload, as: UTF8.self)
                case .configuration: Configuration(decoding: entry.payload)?.description ?? "?"
                }
            return "\(entry.index.rawValue):\(entry.term)=\(content)"
        }.joined(separator: " ")
    }

    /// A server's line in the output of `status`.
    static func status(_ server: Server) -> String {
        guard let core = server.core else { return "\(server.id) down" }
        var line = "\(server.id) \(core.role.traceText) \(core.term) commit \(core.commitIndex) last \(core.lastIndex)"
        if core.logStart.index > .zero { line += " log behind \(text(core.logStart))" }
        if core.isQuarantined { line += " quarantined" }
        return line + " \(core.configuration)"
    }

    /// A server's line in the output of `log`.
    static func log(_ server: Server) -> String {
        guard let core = server.core else { return "\(server.id) down" }
        var terms: [String] = []
        var index = core.logStart.index.next
        while index <= core.lastIndex {
            terms.append("\(index.rawValue):\(core.term(at: index) ?? .zero)")
            index = index.next
        }
        return "\(server.id) [\(terms.joined(separator: " "))] commit \(core.commitIndex) disk \(core.persistedIndex)"
    }
}
