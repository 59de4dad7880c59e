import ConclaveAdmin
import ConclaveHarness
import ConclaveKeyValue
import ConclaveLauncher
import ConclaveNet
import ConclaveProgram
import ConclaveStoreNode
import Foundation
import RaftCore
import Synchronization

/// One server of a torture run. Unlike in `conclave cluster`, it is restarted only on request.
final class TortureServer {
    let plan: ServerPlan
    let process: HarnessServer
    private let events = Events()

    /// What the process has reported. The run takes them every few milliseconds.
    private final class Events: Sendable { let list = Mutex<[NodeEvent]>([]) }

    /// - Parameters:
    ///   - joins: the client port of a member, unless this server is a founder.
    ///   - predecessor: a server with this number that has ended. This server takes its ports.
    init(number: Int, in directory: String, joins: UInt16? = nil, at predecessor: TortureServer? = nil) throws {
        process = try predecessor?.process ?? HarnessServer(id: NodeID(UInt64(number)))
        plan = ServerPlan(
            id: NodeID(UInt64(number)),
            clientPort: process.clientPort,
            peerPort: process.peerPort,
            directory: "\(directory)/\(ServerScan.directoryName(of: number))",
            joins: joins
        )
        try makeDirectory(plan.directory, option: "--output")
        try shiftClock(seconds: 0)
    }

    var id: NodeID { plan.id }
    var name: String { "server \(id.rawValue)" }
    var address: SocketAddress { .loopback(port: plan.clientPort) }
    /// Outside the data directory, so that the log survives when the data is deleted.
    var logFile: String { "\(plan.directory).log" }

    private var clockFile: String { "\(plan.directory).clock" }

    /// Shifts the time of day of this server only.
    func shiftClock(seconds: Int) throws(CommandFailure) { try ClockShiftFile.write(seconds: seconds, to: clockFile) }

    /// Does nothing if the server is running.
    func start(in cluster: ClusterPlan) throws(CommandFailure) {
        try process.start { () throws(CommandFailure) in
            try ChildProcess.start(
                ProgramFile.running ?? ProgramFile().path,
                arguments: cluster.arguments(for: plan) + ["--clock-shift-file=\(clockFile)"],
                logFile: logFile,
                ending: .byGuardian
            )
        } onLine: { [events] line, _ in
            if let event = NodeEvent(jsonLine: line) { events.list.withLock { $0.append(event) } }
        }
    }

    /// What the server has reported since the last call.
    func takeEvents() -> [NodeEvent] { events.list.withLock { exchange(&$0, with: []) } }

    /// Nil after an error or a timeout.
    @discardableResult
    func ask(_ words: [String]) -> RESPReply? { Inquiry.ask(HostAddress(address), words, timeoutSeconds: 3).reply }

    /// What the server says is wrong with it. Nil if it does not answer.
    var errors: [String]? { ask(["RAFT.INFO"])?.field("errors")?.elements.compactMap(\.plainText) }

    /// The first crash in the server's log. See `Backtrace`.
    var loggedCrash: ChildExit? { FileManager.default.contents(atPath: logFile).flatMap { Backtrace.crash(in: $0) } }

    func deleteData() { try? FileManager.default.removeItem(atPath: plan.directory) }
}

extension [TortureServer] {
    var ids: [NodeID] { map(\.id) }

    /// For example `servers 2, 5`.
    var names: String {
        (count == 1 ? "server " : "servers ") + ids.sorted().map { "\($0.rawValue)" }.joined(separator: ", ")
    }
}
