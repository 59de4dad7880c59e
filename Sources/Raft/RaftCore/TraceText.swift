// Short texts for the traces of simulations and scenarios.

extension RaftEvent {
    /// The event without the server's name.
    package var traceText: String {
        switch self {
        case .roleChanged(let role, let term): "is \(role.traceText) in \(term)"
        case .leaderChanged(let leader, let term):
            leader.map { "follows \($0) in \(term)" } ?? "knows no leader in \(term)"
        case .configurationChanged(let configuration, let index): "goes by \(configuration) of \(index)"
        case .transferAborted(let target): "gives up handing over to \(target)"
        case .diskStalled: "has a stalled disk"
        case .lossFound(let lost): "has lost what it acknowledged, \(lost.lowerBound) to \(lost.upperBound)"
        case .quarantineOver: "has back what it lost"
        case .foundersAwaited: "has no data, and awaits the other founders"
        case .snapshotDamaged(let index, _): "finds its snapshot at \(index) damaged"
        case .warning(let text): "warns: \(text)"
        case .error(let text): "reports: \(text)"
        }
    }
}

extension RaftRole {
    package var traceText: String {
        switch self {
        case .follower: "follower"
        case .preCandidate: "pre-candidate"
        case .candidate: "candidate"
        case .leader: "leader"
        }
    }
}
