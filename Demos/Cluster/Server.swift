// One of the three processes. It reads orders from standard input, and ends when that closes.

import ConclaveCluster
import ConclaveDemoSupport
import Foundation

/// What the demo tells a server first.
struct Plan: Codable {
    let ports: [UInt64: UInt16]
    let directory: URL
}

/// What the demo tells a server afterwards.
enum Order: Codable {
    /// Answered with a `Counter.Count` whose token is at least this one.
    case increment(knownToken: UInt64)
    /// Answered with the servers that heard the text, when there are this many.
    case say(String, listeners: Int)
    /// From now on, show the cluster's log.
    case showLog
    case showStatus
}

struct Server {
    let cluster: ActorCluster
    let counter: ActorRef<Counter.Message>
    let chat: Group<Listener.Line>

    init(_ id: NodeID, _ port: RaftPort, _ plan: Plan, in system: ActorSystem) async throws {
        let peers = Dictionary(uniqueKeysWithValues: plan.ports.map { (NodeID($0), "127.0.0.1:\($1)") })
        var options = ActorClusterOptions(id: id, peers: peers, directory: plan.directory(of: id).path)
        options.port = port
        cluster = try await ActorCluster(options, in: system)
        counter = try cluster.singleton("counter") { Counter(count: Counter.Count(server: id.rawValue, token: $0)) }
        chat = try cluster.group("chat", of: Listener.Line.self)
        chat.join(try system.spawn("listener") { Listener(server: id) })
    }

    /// A message arrives at most once, so this asks until it has an answer. A lost answer may be counted twice.
    func increment(knownToken: UInt64) async throws -> Counter.Count {
        while true {
            let count = try? await counter.ask(timeout: .seconds(30)) { .increment($0) }
            // Fencing: an instance with a lower token has been replaced, even if it does not know that yet.
            if let count, count.token >= knownToken { return count }
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    /// Servers learn of each other's members shortly after they connect, so this repeats the line until all have it.
    func say(_ text: String, listeners: Int) async throws -> Set<UInt64> {
        let receipts = try Probe<UInt64>(in: cluster.system)
        defer { receipts.ref.stop() }
        var heard: Set<UInt64> = []
        while heard.count < listeners {
            try Task.checkCancellation()
            chat.broadcast(Listener.Line(text: text, receipts: receipts.ref))
            while heard.count < listeners, let server = try? await receipts.next(within: .milliseconds(250)) {
                heard.insert(server)
            }
        }
        return heard
    }

    func follow(_ order: Order) async throws -> any Encodable {
        switch order {
        case .increment(let token): return try await increment(knownToken: token)
        case .say(let text, let listeners): return try await say(text, listeners: listeners)
        case .showLog: cluster.system.onLog { if $0.fields["event"] == "cluster" { show("log of \($0.text)") } }
        case .showStatus: show(await cluster.system.snapshot().cluster?.description ?? "no cluster")
        }
        return Done()
    }
}

// MARK: The process

extension Server {
    /// Standard input closes when the demo ends, even by `kill -9`. So no server and no directory is left behind.
    static func run(_ id: NodeID) async throws {
        for number in [SIGINT, SIGHUP, SIGPIPE] { signal(number, SIG_IGN) }
        let port = try RaftPort()
        try? FileHandle.standardOutput.writeLine(port.number)
        guard let plan = try readLine().map(Plan.init(line:)) else { return }
        // The demo kills a server on purpose.
        let system = ActorSystem("\(id)", workers: 2, failureOutput: .none)
        let (orders, input) = AsyncStream.makeStream(of: String.self)
        let work = Task {
            try FileManager.default.createDirectory(at: plan.directory, withIntermediateDirectories: true)
            let server = try await Server(id, port, plan, in: system)
            for await line in orders {
                let answer = try await server.follow(Order(line: line))
                try? FileHandle.standardOutput.writeLine(answer)
            }
        }
        Thread.detachNewThread {
            while let line = readLine() { input.yield(line) }
            work.cancel()
        }
        let result = await work.result
        await system.shutdown()
        plan.removeDirectory(of: id)
        if case .failure(let error) = result, !work.isCancelled { throw error }
    }
}

extension Plan {
    func directory(of server: NodeID) -> URL { directory.appending(path: "\(server)") }

    /// The last call also removes the shared directory, which is empty then.
    func removeDirectory(of server: NodeID) {
        try? FileManager.default.removeItem(at: directory(of: server))
        rmdir(directory.path)
    }
}

/// Prints on the demo's terminal. A server's standard output carries its answers.
func show(_ text: String) {
    let lines = text.split(separator: "\n").map { "   \($0)\n" }
    try? FileHandle.standardError.write(contentsOf: Data(lines.joined().utf8))
}
