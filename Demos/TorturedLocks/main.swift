import ConclaveHarness
import ConclaveLinearizability
import Foundation
import Synchronization

/// One server. It answers `acquire OWNER`, `release OWNER` and `show` with the lock's owner and token, or `free`.
func serve(_ server: HarnessEnvironment, hasBug: Bool) async throws {
    let system = ActorSystem("locks")
    let options = server.raftOptions(cluster: "locks")
    let disk = RaftStorage.directory(server.directory)
    let node = try RaftNode(options, machine: Locks(), storage: disk, transport: server.transport(), in: system)
    let client = try RaftClient([node], in: system)
    let lastGrant = Mutex<Grant?>(nil)
    try server.serve(in: system) { line in
        let make = line.hasPrefix("acquire") ? Locks.Command.acquire : Locks.Command.release
        let command = make("", String(line.dropFirst("acquire ".count)))
        var grant: Grant?
        do {
            grant = try await line == "show" ? client.query("", timeout: .milliseconds(100)) : client.submit(command)
            lastGrant.withLock { $0 = grant ?? $0 }
        } catch  where hasBug && line == "show" {
            grant = lastGrant.withLock { $0 }  // The bug: if the cluster does not answer, the server does.
        }
        return grant.map { "\($0.owner) \($0.token)" } ?? "free"
    }
    try await system.run()
}

/// How the lock must behave.
struct LockModel: SequentialModel {
    struct Lock: Hashable { var owner: Substring?, token = 0 }
    let initialState = Lock()
    func isReadOnly(_ line: String) -> Bool { line == "show" }
    func apply(_ line: String, to lock: inout Lock) -> String {
        let words = line.split(separator: " ")
        if words[0] == "acquire", lock.owner == nil { lock = Lock(owner: words[1], token: lock.token + 1) }
        if words[0] == "release", lock.owner == words[1] { lock.owner = nil }
        return lock.owner.map { "\($0) \(lock.token)" } ?? "free"
    }
}

/// Two clients call each server while faults last: an even one reads, and an odd one writes.
func work(as client: Int, on cluster: ProcessCluster, _ history: HistoryRecorder<LockModel>) async {
    let lines = client % 2 == 0 ? ["show"] : ["acquire ada", "release ada", "acquire bob", "release bob"]
    while cluster.isInjectingFaults, (try? await Task.sleep(for: .milliseconds(10))) != nil {
        let line = lines[Int.random(in: lines.indices)]
        _ = try? await history.record(client: client, key: "lock", line, clock: { cluster.microseconds }) {
            try await cluster.request(cluster.servers[client / 2], line)
        }
    }
}

let arguments = Array(CommandLine.arguments.dropFirst())
let hasBug = arguments == ["--bug"]
if let server = try HarnessEnvironment.current() {
    try await serve(server, hasBug: hasBug)
} else if arguments.isEmpty || hasBug {
    let history = HistoryRecorder<LockModel>()
    let timeline = try await ProcessCluster.run(CommandLine.arguments[0], servers: 3) { [arguments] options in
        options.arguments = { _ in arguments }
        options.overlapsFaults = true
    } body: { cluster in
        _ = try await cluster.leader()
        cluster.injectFaults(for: .seconds(4))
        await withTaskGroup { group in
            for client in 0..<6 { group.addTask { await work(as: client, on: cluster, history) } }
        }
        return cluster.timeline
    }
    print(timeline)
    let verdict = LinearizabilityChecker(LockModel()).check(history.history)
    if case .violation(let violation) = verdict { print(violation) } else { print(verdict) }
    if case .violation = verdict { exit(hasBug ? 0 : 1) } else { exit(verdict.isPass && !hasBug ? 0 : 1) }
} else {
    print("usage: demo-tortured-locks [--bug]\nBreaks three processes of a lock service, and checks its answers.")
    exit(arguments == ["--help"] ? 0 : 2)
}
