import ConclaveAdmin
import ConclaveKeyValue
import ConclaveLauncher
import ConclaveNet
import ConclaveProgram
import ConclaveStoreNode
import ConclaveSystem
import Foundation
import RaftCore

/// One server of a torture run. Unlike in `conclave cluster`, it is restarted only on request.
final class TortureServer {
    let plan: ServerPlan
    /// These sockets reserve the ports while the server is down.
    private let reservations: [Socket]
    private var process: ChildProcess?
    private var lines = LineBuffer(longestLineBytes: 4096)

    /// - Parameter joins: the client port of a member, unless this server is a founder.
    init(number: Int, in directory: String, joins: UInt16? = nil) throws {
        let client = try Socket.reservePort()
        let peer = try Socket.reservePort()
        reservations = [client.socket, peer.socket]
        plan = ServerPlan(
            id: NodeID(UInt64(number)),
            clientPort: client.port,
            peerPort: peer.port,
            directory: "\(directory)/\(ServerSurvey.directoryName(of: number))",
            joins: joins
        )
        try makeDirectory(plan.directory, option: "--output")
        try shiftClock(seconds: 0)
    }

    deinit { crash() }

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
        guard process == nil else { return }
        // The clients' sockets would otherwise stay open in the child.
        CurrentProcess.sealInheritedDescriptors()
        let child = try ChildProcess.start(
            ProgramFile.running ?? ProgramFile().path,
            arguments: cluster.arguments(for: plan) + ["--clock-shift-file=\(clockFile)"],
            logFile: logFile,
            ignoresHangup: false
        )
        try? child.output.setBlocking(false)
        process = child
    }

    func pause() { if let process { ProcessSignal.pause.send(to: process.pid) } }
    func resume() { if let process { ProcessSignal.resume.send(to: process.pid) } }

    /// Kills the process, even a paused one, and waits for it.
    /// - Returns: how it ended, if it had already ended by itself.
    @discardableResult
    func crash() -> ChildExit? {
        if let process { ProcessSignal.kill.send(to: process.pid) }
        let exit = reap(waits: true)
        return exit == .signal(ProcessSignal.kill.rawValue) ? nil : exit
    }

    /// How the process ended, if it has ended since the last call.
    func takeExit() -> ChildExit? { reap(waits: false) }

    /// What the server has reported since the last call.
    func takeEvents() -> [NodeEvent] {
        guard let process else { return [] }
        var chunk = [UInt8](repeating: 0, count: 16 << 10)
        let count = try? process.output.read(into: &chunk)
        return lines.append(chunk.prefix(count ?? 0)).compactMap { NodeEvent(jsonLine: $0) }
    }

    /// Nil after an error or a timeout.
    @discardableResult
    func ask(_ words: [String]) -> RESPReply? { Inquiry.ask(HostAddress(address), words, patienceSeconds: 3).reply }

    func deleteData() { try? FileManager.default.removeItem(atPath: plan.directory) }

    private func reap(waits: Bool) -> ChildExit? {
        guard let exit = process?.reap(waits: waits) else { return nil }
        process = nil
        return exit
    }
}

extension [TortureServer] {
    var ids: [NodeID] { map(\.id) }

    /// For example `servers 2, 5`.
    var names: String {
        (count == 1 ? "server " : "servers ") + ids.sorted().map { "\($0.rawValue)" }.joined(separator: ", ")
    }
}
