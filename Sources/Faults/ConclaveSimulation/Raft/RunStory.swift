internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveText
internal import RaftCore
internal import Synchronization

/// A fault of a plan that did not take place.
package struct SkippedFault: Hashable, Sendable {
    package let step: FaultPlan.Step
    package let reason: String
}

/// What has happened in a simulated cluster, for people. Unlike the trace, it is no part of the run's signature.
package final class RunStory: Sendable {
    /// Later lines are left out.
    private static let lineLimit = 100_000

    private struct State {
        var isTold = false
        var lines: [String] = []
        var skipped: [SkippedFault] = []
        var faultCounts: [String: Int] = [:]
    }

    private let state = Mutex(State())
    private let now: @Sendable () -> Duration

    init(_ simulation: Simulation) { now = { [weak simulation] in simulation?.time ?? .zero } }

    var lines: [String] { state.withLock { $0.lines } }
    var skipped: [SkippedFault] { state.withLock { $0.skipped } }

    var faultCounts: [String: Int] { state.withLock { $0.faultCounts } }

    /// Until this call, only the outcomes of faults are recorded.
    package func begin() { state.withLock { $0.isTold = true } }

    package func tell(_ text: @autoclosure () -> String?) {
        guard state.withLock({ $0.isTold && $0.lines.count <= Self.lineLimit }), let text = text() else { return }
        let time = "\(Int(now() / .milliseconds(1))) ms"
        let line = String(repeating: " ", count: max(0, 10 - time.count)) + "\(time)  \(text)"
        state.withLock { $0.lines.append($0.lines.count < Self.lineLimit ? line : "The rest is left out.") }
    }

    package func record(_ outcome: FaultOutcome, of step: FaultPlan.Step) {
        switch outcome {
        case .happened(let text):
            tell("> \(step.fault): \(text)")
            state.withLock { $0.faultCounts[outcome.kind(of: step.fault), default: 0] += 1 }
        case .skipped(let reason):
            tell("> \(step.fault) is SKIPPED: \(reason)")
            state.withLock { $0.skipped.append(SkippedFault(step: step, reason: reason)) }
        }
    }

    /// - Parameter member: the server's id in Raft, which differs from the number of a replacement.
    func record(_ event: RaftEvent, of id: NodeID, member: NodeID) {
        tell(Self.text(of: event, of: member).map { "server-\(id.rawValue) \($0)" })
    }

    func record(_ message: RaftMessage) {
        guard case .voteResponse(granted: true) = message.kind else { return }
        tell("server-\(message.from.rawValue) votes for server-\(message.to.rawValue) in term \(message.term.rawValue)")
    }

    private static func text(of event: RaftEvent, of id: NodeID) -> String? {
        switch event {
        case .roleChanged(.preCandidate, let term): "asks whether it could win term \(term.rawValue + 1)"
        case .roleChanged(.candidate, let term): "asks for votes in term \(term.rawValue)"
        case .roleChanged(.leader, let term): "is the LEADER of term \(term.rawValue)"
        case .roleChanged(.follower, let term): "becomes a follower in term \(term.rawValue)"
        case .leaderChanged(let leader?, let term) where leader != id:
            "follows server-\(leader.rawValue) in term \(term.rawValue)"
        case .leaderChanged, .foundersAwaited: nil
        case .configurationChanged(let members, let index): "has the members \(members), from entry \(index.rawValue)"
        default: event.traceText
        }
    }
}
