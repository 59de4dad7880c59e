// The servers of the harness's tests. The argument chooses one; without one, it is the guide's lock service.

import ConclaveCluster
import ConclaveHarness
import Foundation

/// A node that makes a mistake with its routes.
func serve(_ server: HarnessEnvironment, mistake: String) async throws {
    let system = ActorSystem("mistaken")
    system.onLog { server.log($0.text) }
    var options = server.raftOptions(cluster: "mistaken")
    options.routes = [:]
    // As addresses, the routes last only until the peers have announced their own.
    let addresses = mistake == "no-routes" ? server.peers : server.peers.merging(server.routes) { $1 }
    let transport = RaftTransport.tcp(try RaftPort(server.peerPort), addresses: addresses, secret: nil)
    _ = try RaftNode(options, machine: Locks(), storage: .directory(server.directory), transport: transport, in: system)
    try server.serve(in: system) { $0 }
    try await system.run()
}

/// Answers each line with the ids of the servers that its actors reach.
func serveActors(_ server: HarnessEnvironment, hasActorRoutes: Bool) async throws {
    let system = ActorSystem("actors")
    system.onLog { server.log($0.text) }
    var options = ActorClusterOptions(server)
    if !hasActorRoutes { options.actorRoutes = [:] }
    let cluster = try await ActorCluster(options, in: system)
    try server.serve(in: system) { _ in
        let others = cluster.status.members.filter { $0.isConnected && $0.id != server.id }
        return others.map { "\($0.id.rawValue)" }.joined(separator: " ")
    }
    try await system.run()
}

/// A server without peers, which answers with its pid, or fails as the line says.
func serveAlone(_ server: HarnessEnvironment) async throws {
    let system = ActorSystem("alone")
    try server.serve(in: system) { line in
        if line == "trap" { fatalError("the test has asked for it") }
        if line == "throw" { throw CancellationError() }
        if line == "refuse" { throw NotDone(.noLeader) }
        guard line == "exit" else { return "\(ProcessInfo.processInfo.processIdentifier)" }
        server.log("the last words")
        exit(3)
    }
    try await system.run()
}

/// Counts its commands. It answers a query with the number that it has got from a snapshot.
struct Tally: CodableStateMachine {
    static let unstoredProperties: Set<String> = ["appliedHere"]
    private enum CodingKeys: CodingKey { case total }
    var total = 0
    var appliedHere = 0

    mutating func apply(_ amount: Int) -> Int {
        total += amount
        appliedHere += amount
        return total
    }

    func answer(_ query: Int) -> Int { total - appliedHere }
}

func serveTally(_ server: HarnessEnvironment, readsFirst: Bool = false) async throws {
    let system = ActorSystem("tally")
    let options = server.raftOptions(cluster: "tally")
    let storage = RaftStorage.directory(server.directory)
    let node = try RaftNode(options, machine: Tally(), storage: storage, transport: server.transport(), in: system)
    let client = try RaftClient([node], in: system)
    if readsFirst { _ = try await client.query(0, timeout: .seconds(300)) }
    try server.serve(in: system) { line in
        if line == "add" { return "\(try await client.submit(1, timeout: .seconds(100)))" }
        return "\(try await client.query(0, timeout: .seconds(100)))"
    }
    try await system.run()
}

/// Runs a server without peers as its child, in a process group of its own, as `timeout` does.
func wrap() -> Never {
    setpgid(0, 0)
    let arguments = [strdup("sh"), strdup("-c"), strdup(#""$0" alone & wait"#), strdup(CommandLine.arguments[0]), nil]
    execv("/bin/sh", arguments)
    exit(127)
}

/// A test that pauses one of its two servers, prints their pids and its directory, and waits to be killed.
func awaitKill() async throws {
    try await ProcessCluster.run(CommandLine.arguments[0], servers: 2) { options in
        options.arguments = { [$0.id.rawValue == 1 ? "alone" : "wrapper"] }
        options.keepsAllLinks = false
    } body: { cluster in
        var words = [cluster.directory]
        for server in cluster.servers { words.append(try await cluster.ask(server, "pid", timeout: .seconds(600))) }
        try await cluster.pause(cluster.servers[0])
        try FileHandle.standardOutput.write(contentsOf: Data((words.joined(separator: "\t") + "\n").utf8))
        try await Task.sleep(for: .seconds(600))
    }
}

@main enum HarnessedServerMain {
    static func main() async throws {
        if let server = try HarnessEnvironment.current() {
            switch CommandLine.arguments.dropFirst().first {
            case nil: try await serveLocks(server)
            case "alone": try await serveAlone(server)
            case "tally": try await serveTally(server)
            case "reads-first": try await serveTally(server, readsFirst: true)
            case "invoices": try await serveInvoices(server)
            case "leads-once":
                server.log(#"{"event":"role","role":"\#(server.isFirstStart ? "leader" : "candidate")","term":1}"#)
                try await serveAlone(server)
            case "wrapper": wrap()
            case "actors": try await serveActors(server, hasActorRoutes: true)
            case "no-actor-routes": try await serveActors(server, hasActorRoutes: false)
            case let mistake?: try await serve(server, mistake: mistake)
            }
        } else {
            try await awaitKill()
        }
    }
}
