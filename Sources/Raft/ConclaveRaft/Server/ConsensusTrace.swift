import RaftCore

/// Records the elections and traffic of one server. It exists only while the live page has a viewer.
package struct ConsensusTrace: Codable, Equatable, Sendable {
    package struct Step: Codable, Equatable, Sendable {
        package enum Kind: String, Codable, Sendable {
            case askedForPreVote, askedForVote, gaveVote, refusedVote, gotVote, leads, follows, steppedDown
        }

        package var kind: Kind
        package var term: UInt64
        package var peer: UInt64?
        /// In microseconds of the server's clock. See `ConsensusInspection.clock`.
        package var clock: UInt64
    }

    /// Raft messages, and the log entries in them.
    package struct Traffic: Codable, Equatable, Sendable {
        package var messages = 0
        package var entries = 0

        fileprivate mutating func count(_ message: RaftMessage) {
            messages += 1
            if case .appendEntries(let append) = message.kind { entries += append.entries.count }
        }
    }

    /// The maximum number of steps between inspections, and of peers counted. The excess is discarded.
    private static let bound = 128

    /// The steps since the last inspection.
    package var steps: [Step] = []
    /// By the peer's id, since the trace began.
    private var sent: [Int: Traffic] = [:]
    private var received: [Int: Traffic] = [:]
    private var isLeading: Bool

    init(isLeading: Bool) { self.isLeading = isLeading }

    mutating func record(received message: RaftMessage, at nanoseconds: UInt64) {
        Self.count(message, of: message.from, in: &received)
        if case .voteResponse(granted: true) = message.kind { add(.gotVote, message.term, message.from, nanoseconds) }
    }

    mutating func record(_ output: RaftOutput, at nanoseconds: UInt64) {
        for event in output.events {
            switch event {
            case .roleChanged(let role, let term) where isLeading != (role == .leader):
                isLeading.toggle()
                add(isLeading ? .leads : .steppedDown, term, nil, nanoseconds)
            case .leaderChanged(let leader?, let term) where !isLeading: add(.follows, term, leader, nanoseconds)
            default: break
            }
        }
        for message in output.messages + output.messagesAfterPersist {
            Self.count(message, of: message.to, in: &sent)
            switch message.kind {
            case .preVoteRequest: add(.askedForPreVote, message.term, message.to, nanoseconds)
            case .voteRequest: add(.askedForVote, message.term, message.to, nanoseconds)
            case .voteResponse(let granted):
                add(granted ? .gaveVote : .refusedVote, message.term, message.to, nanoseconds)
            default: break
            }
        }
    }

    private mutating func add(_ kind: Step.Kind, _ term: Term, _ peer: NodeID?, _ nanoseconds: UInt64) {
        guard steps.count < Self.bound else { return }
        steps.append(Step(kind: kind, term: term.rawValue, peer: peer?.rawValue, clock: nanoseconds / 1000))
    }

    private static func count(_ message: RaftMessage, of peer: NodeID, in traffic: inout [Int: Traffic]) {
        let id = Int(clamping: peer.rawValue)
        if traffic.count < bound || traffic[id] != nil { traffic[id, default: Traffic()].count(message) }
    }
}
