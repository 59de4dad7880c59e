import Conclave
import ConclaveClusterState
import RaftCore

/// This server's identity, its clock and its log. Nothing here changes while the server runs.
final class LocalServer: Sendable {
    let own: ServerProcess
    let times: LeaseTimes
    let mayVote: Bool
    /// A server must restart to get peers, or to run alone again.
    let runsAlone: Bool
    let unconfirmedFounders: Set<NodeID>?
    let system: ActorSystem
    let root: ActorHandle

    init(
        _ own: ServerProcess,
        times: LeaseTimes,
        mayVote: Bool,
        runsAlone: Bool,
        unconfirmedFounders: Set<NodeID>?,
        in system: ActorSystem
    ) throws {
        self.own = own
        self.times = times
        self.mayVote = mayVote
        self.runsAlone = runsAlone
        self.unconfirmedFounders = unconfirmedFounders
        self.system = system
        root = try ActorHandle(rootOf: system)
    }

    var id: NodeID { own.server }
    var process: UInt64 { own.process }

    var now: Nanoseconds { Nanoseconds(count: system.clock.steadyNow) }

    /// The nanoseconds until a value of `now`.
    func idleTime(until time: Nanoseconds) -> Nanoseconds { time.since(now) }

    /// Each caller's lines are a kind of their own, for the limit on their rate.
    func log(
        _ level: LogLine.Level,
        _ text: String,
        _ fields: [String: String] = [:],
        file: StaticString = #fileID,
        line: Int = #line
    ) {
        system.logLines.publish(logLine(level, text, fields), kind: "\(file):\(line)")
    }

    func logLine(_ level: LogLine.Level, _ text: String, _ fields: [String: String]) -> LogLine {
        LogLine(level, "\(id): \(text)", event: "cluster", fields.merging(["node": "\(id)"]) { $1 })
    }

    /// - Parameter isReported: the sender gets the error, or another line of the log counts the message.
    func recordDeadLetter(for recipient: String, of type: Any.Type, _ error: any Error, isReported: Bool = false) {
        root.recordDeadLetter(for: recipient, of: type, .failed(error), isReported: isReported)
    }
}
