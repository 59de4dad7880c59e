// Two builds of one durable agent. The new one adds a function, an argument and a field.

import ConclaveCluster
import ConclaveSimulation
import Synchronization
import Testing

struct OldDiary: DurableAgentState {
    struct Write: AgentFunction {
        static let name = "write"
        let entry: String

        func callAsFunction(_ diary: inout OldDiary) -> Int {
            diary.entries.append(entry)
            return diary.entries.count
        }
    }

    static let kind = "diary"
    static let functions: [any AgentFunction<OldDiary>.Type] = [Write.self]
    var entries: [String] = []
}

struct NewDiary: DurableAgentState {
    struct Write: AgentFunction {
        static let name = "write"
        let entry: String
        var dryRun: Bool?

        func callAsFunction(_ diary: inout NewDiary) -> Int {
            if dryRun != true { diary.entries.append(entry) }
            return diary.entries.count
        }
    }

    struct Stamp: AgentFunction {
        static let name = "stamp"
        let entry: String

        func callAsFunction(_ diary: inout NewDiary) -> Int {
            diary.stamps += 1
            diary.entries.append(entry)
            return diary.entries.count
        }
    }

    static let kind = "diary"
    static let functions: [any AgentFunction<NewDiary>.Type] = [Write.self, Stamp.self]
    var entries: [String] = []
    var stamps = 0
}

/// Stores casts for the diary with its own key. Only the new build has it.
struct DiaryClerk: DurableBehavior {
    static let kind = "clerk"
    enum Message: Codable { case stamp(String, Reply<Done>), tryWriting(String, Reply<Done>) }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .stamp(let entry, let reply):
            try turn.cast(NewDiary.Stamp(entry: entry), to: turn.key)
            reply()
        case .tryWriting(let entry, let reply):
            try turn.cast(NewDiary.Write(entry: entry, dryRun: true), to: turn.key)
            reply()
        }
    }
}

/// Simulated servers, each of which runs the build that was last deployed to it.
final class DiaryCluster: Sendable {
    enum Build {
        case old, new
        /// The new build, on a server that runs no diaries.
        case newCaller
    }

    private final class Shared: Sendable {
        let builds = Mutex<[NodeID: Build]>([:])
        let lines = Mutex<[(server: NodeID, line: LogLine)]>([])
    }

    let servers: SimulatedActorCluster<Build>
    private let shared = Shared()

    /// All servers begin with the old build.
    init(_ simulation: Simulation, servers count: Int) throws {
        servers = try SimulatedActorCluster(simulation, servers: count) { [shared] cluster in
            let id = cluster.id
            cluster.system.onLog(from: .debug) { line in
                if line.fields["event"] != "deadLetter" { shared.lines.withLock { $0.append((id, line)) } }
            }
            let build = shared.builds.withLock { $0[id] } ?? .old
            switch build {
            case .old: _ = try cluster.agent(OldDiary.self, key: "a")
            case .new: _ = try cluster.agent(NewDiary.self, key: "a")
            case .newCaller: break
            }
            if build != .old { try cluster.host(DiaryClerk.self) }
            return build
        }
    }

    /// Stops a server gracefully, and starts it with this build.
    func deploy(_ build: Build, to server: NodeID) async {
        shared.builds.withLock { $0[server] = build }
        await servers.stop(server)
        servers.relaunch(server)
    }

    /// Nil unless the server runs the old build.
    func old(_ key: String, on server: NodeID) throws -> DurableAgent<OldDiary>? {
        guard servers.program(on: server) == .old else { return nil }
        return try servers.cluster(on: server)?.agent(OldDiary.self, key: key)
    }

    /// Nil unless the server runs the new build.
    func new(_ key: String, on server: NodeID) throws -> DurableAgent<NewDiary>? {
        try newCluster(on: server)?.reference(toAgent: NewDiary.self, key: key)
    }

    func clerks(on server: NodeID) throws -> DurableRef<DiaryClerk>? {
        try newCluster(on: server)?.reference(to: DiaryClerk.self)
    }

    func hasLogged(_ part: String, on server: NodeID, from level: LogLine.Level = .warning) -> Bool {
        let lines = shared.lines.withLock { $0 }
        return lines.contains { $0.server == server && $0.line.level >= level && $0.line.text.contains(part) }
    }

    private func newCluster(on server: NodeID) -> ActorCluster? {
        servers.program(on: server) ?? .old == .old ? nil : servers.cluster(on: server)
    }
}

/// A system's log, without its dead letters.
final class AgentLog: Sendable {
    private let lines = Mutex<[LogLine]>([])

    init(_ system: ActorSystem) {
        system.onLog(from: .debug) { [weak self] line in
            if line.fields["event"] != "deadLetter" { self?.lines.withLock { $0.append(line) } }
        }
    }

    /// The levels of the lines that contain `part`, in order.
    func levels(of part: String) -> [LogLine.Level] {
        lines.withLock { $0 }.filter { $0.text.contains(part) && $0.fields["event"] != "messagesDropped" }.map(\.level)
    }
}

/// The reason of the `ClusterError` that `body` throws.
func clusterReason(of body: () async throws -> Void) async -> ClusterError.Reason? {
    do { try await body() } catch { return (error as? ClusterError)?.reason }
    return nil
}
