import ConclaveProgram
import ConclaveRaft
import ConclaveStoreNode
import Dispatch
import RaftCore

/// Follows the servers of a launcher that have lost their data. It keeps them from founding an empty cluster, tells the
/// operator what to do, and replaces those that `--replace` names. `ClusterShell` owns it.
struct DataWatch {
    /// How often the directory of a refused server is checked for whether the operator has emptied it.
    private static let interval = DispatchTimeInterval.milliseconds(250)

    private let directory: ClusterDirectory
    private let send: @Sendable (LauncherEvent) -> Void
    private var lost: Set<NodeID> = []
    /// The servers in `lost` about which the operator needs no more advice.
    private var handled: Set<NodeID> = []
    /// The servers that cannot start from their files. The others in `lost` run with new files, which must stay.
    private var damaged: Set<NodeID> = []
    /// The servers that have shown whether they can start.
    private var settled: Set<NodeID> = []
    /// The servers of `--replace`. Each is replaced at most once.
    private var replaceable: Set<NodeID>
    /// The first one is being replaced.
    private var replacements: [NodeID] = []
    private var timers: [NodeID: any DispatchSourceTimer] = [:]
    /// Set if the launcher stops because all data is gone.
    private(set) var exitCode: ExitCode?

    init(_ options: ClusterOptions, _ directory: ClusterDirectory, send: @escaping @Sendable (LauncherEvent) -> Void) {
        self.directory = directory
        self.send = send
        replaceable = Set(options.replacedServers.map { NodeID(UInt64($0)) })
    }

    /// Call it with each event, before the launcher handles it.
    mutating func record(_ event: LauncherEvent, _ plan: ClusterPlan) -> [Announcement] {
        switch event {
        case .begin:
            return recordEmpty(plan.servers.filter { directory.serversWithoutData.contains(Int($0.id.rawValue)) })
        case .wrote(let id, let line): return heard(line, from: id, plan) + advise(plan)
        case .membershipChanged(.remove, let id, nil):
            // The launcher empties the directory itself.
            lost.insert(id)
            handled.insert(id)
        case .membershipChanged(_, let id, let failure):
            if failure == nil {
                lost.remove(id)
                handled.remove(id)
            }
            guard id == replacements.first else { break }
            replacements.removeFirst()
            if let next = replacements.first { send(.replacementRequested(next)) }
        default: break
        }
        return []
    }

    /// Call it before each start of a server. The server must not start if `exitCode` is set afterwards.
    ///
    /// Founders without data would agree that their cluster is new (rule P28). So such a server joins instead.
    mutating func prepare(_ server: ServerPlan, _ plan: inout ClusterPlan) -> [Announcement] {
        timers.removeValue(forKey: server.id)?.cancel()
        guard directory.isFounded, exitCode == nil, Self.hasNoLog(server.directory) else { return [] }
        guard let contact = plan.servers.first(where: { ClusterDirectory.hasData($0.directory) }) else {
            exitCode = .dataError
            send(.stopRequested)
            return [.error(ClusterDirectory.totalLoss(at: directory.path))]
        }
        damaged.remove(server.id)
        for index in plan.servers.indices where plan.servers[index].id == server.id {
            plan.servers[index].joins = contact.clientPort
        }
        // Running servers notice the loss of their files only at their next write.
        let announcements = recordEmpty(plan.servers.filter { Self.hasNoLog($0.directory) })
        do throws(CommandFailure) { try makeDataDirectory(server.directory) } catch {
            return announcements + [.error(error.message)]
        }
        return announcements
    }

    private static func isEmpty(_ directory: String) -> Bool { ServerDirectory.dataFiles(in: directory).isEmpty }

    /// Other files may remain: a running server can create spare segments after its files have vanished.
    private static func hasNoLog(_ directory: String) -> Bool {
        !ServerDirectory.dataFiles(in: directory).contains { $0 == "IDENTITY" || $0.hasPrefix("segment-") }
    }

    private mutating func recordEmpty(_ servers: [ServerPlan]) -> [Announcement] {
        let new = servers.filter { !lost.contains($0.id) }
        lost.formUnion(new.map(\.id))
        return new.map {
            .notice("server \($0.id.rawValue) has no data in \($0.directory) and waits to be added again")
        }
    }

    private mutating func heard(_ line: String, from id: NodeID, _ plan: ClusterPlan) -> [Announcement] {
        switch NodeEvent(jsonLine: line) {
        case .ready:
            settled.insert(id)
            damaged.remove(id)
        case .role(_, _, _, .some) where handled.contains(id) && replacements.first != id:
            // A leader contacts only its members.
            lost.remove(id)
            handled.remove(id)
        default: break
        }
        guard let problem = NodeProblem(jsonLine: line) else { return [] }
        settled.insert(id)
        guard problem.kind == .dataLost else { return [.error("server \(id.rawValue): \(problem.message)")] }
        lost.insert(id)
        damaged.insert(id)
        handled.remove(id)
        for server in plan.servers where server.id == id { restartWhenEmpty(server) }
        return [.error("server \(id.rawValue) cannot start: \(problem.message)")]
    }

    private mutating func restartWhenEmpty(_ server: ServerPlan) {
        let timer = DispatchSource.makeTimerSource(queue: .global())
        let isDone = StopFlag()
        timer.schedule(deadline: .now() + Self.interval, repeating: Self.interval)
        timer.setEventHandler { [send, id = server.id, path = server.directory] in
            guard !isDone.isUp, Self.isEmpty(path) else { return }
            isDone.raise()
            send(.fault(.restart, id))
        }
        timer.activate()
        timers.updateValue(timer, forKey: server.id)?.cancel()
    }

    /// The advice depends on the other servers, so it waits until enough of them have started or failed.
    private mutating func advise(_ plan: ClusterPlan) -> [Announcement] {
        let open = plan.servers.filter { lost.contains($0.id) && !handled.contains($0.id) }
        let isClear = settled.count == plan.servers.count || settled.subtracting(lost).count * 2 > plan.servers.count
        guard !open.isEmpty, isClear else { return [] }
        handled.formUnion(lost)
        let advice = LauncherAdvice(plan, lost: lost, path: directory.path)
        guard advice.hasMajority else { return [.error(advice.lostMajority)] }
        return open.map { server in
            guard replaceable.remove(server.id) != nil else {
                return .notice(advice.replacement(of: server, isDamaged: damaged.contains(server.id)))
            }
            replacements.append(server.id)
            if replacements.count == 1 { send(.replacementRequested(server.id)) }
            return .notice(
                "server \(server.id.rawValue) is being replaced. If it has data, that moves to "
                    + "\(server.directory).replaced, and the data of an earlier replacement there is deleted"
            )
        }
    }
}
