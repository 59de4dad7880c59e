import Conclave
import ConclaveNet
import ConclaveSimulation
import ConclaveSystem
import ConclaveTestSupport
import Foundation
import RaftCore
import Synchronization
import Testing

@testable import ConclaveHarness

private let n1 = NodeID(1)
private let n2 = NodeID(2)
private let n3 = NodeID(3)
/// Only stops a hang.
private let long = Duration.seconds(120)

@Suite("A cluster of real processes", .admitted(.realTime), .timeLimit(.minutes(5)))
struct ProcessClusterTests {
    private struct Mistake: Error {}

    /// - Parameter mode: see the program `HarnessedServer`.
    private func run(
        _ mode: String? = nil,
        servers: Int = 3,
        options change: (inout ProcessCluster.Options) -> Void = { _ in },
        body: (ProcessCluster) async throws -> Void
    ) async throws {
        try await ProcessCluster.run("HarnessedServer", servers: servers) { options in
            options.arguments = { _ in mode.map { [$0] } ?? [] }
            options.patience = long
            change(&options)
        } body: {
            try await body($0)
        }
    }

    /// Also deletes the files that a failed run keeps.
    private func failure(_ body: () async throws -> Void) async throws -> ProcessClusterError {
        let error = try #require(await #expect(throws: ProcessClusterError.self) { try await body() })
        if let name = error.timeline.firstMatch(of: /files in (.*)/)?.1 {
            try FileManager.default.removeItem(atPath: String(name))
        }
        return error
    }

    /// The first letter of the process's state, as `ps` prints it. Nil if there is no such process, or only a zombie.
    private func state(ofProcess pid: String) throws -> Character? {
        let arguments = ["sh", "-c", "ps -o stat= -p \(pid)"]
        let child = try ChildProcess.start("/bin/sh", arguments: arguments, errors: nil, ending: .byGuardian)
        var letter: Character?
        child.readLines(longestLineBytes: 100) { letter = $0.first { $0 != " " } }
        #expect([.code(0), .code(1)].contains(child.reap(waits: true)))
        return letter == "Z" ? nil : letter
    }

    @Test("a kill, a stop, a pause and a restart are in effect when the call returns", .proves("harness-1"))
    func processes() async throws {
        var last = ""
        var directory = ""
        try await run("alone", servers: 1) { cluster in
            directory = cluster.directory
            for round in 0..<4 {
                let pid = try await cluster.ask(n1, "pid", timeout: long)
                #expect(pid != last)
                try await cluster.pause(n1)
                #expect(try state(ofProcess: pid) == "T")
                let silence = await #expect(throws: ProcessClusterError.self) {
                    try await cluster.ask(n1, "pid", timeout: .milliseconds(50))
                }
                #expect(silence?.reason == .unanswered)
                if round < 2 { try await cluster.resume(n1) }
                try await round % 2 == 0 ? cluster.kill(n1) : cluster.stop(n1)
                #expect(try state(ofProcess: pid) == nil && !cluster.isRunning(n1))
                let refusal = await #expect(throws: ProcessClusterError.self) { try await cluster.ask(n1, "pid") }
                #expect(refusal?.reason == .notSent)
                try await cluster.restart(n1)
                last = pid
            }
            try await cluster.pause(n1, for: .milliseconds(50))
            last = try await cluster.ask(n1, "pid", timeout: long)
        }
        #expect(try state(ofProcess: last) == nil && !FileSystem.exists(directory))
    }

    @Test("a cut lets no byte pass, and the leader is never one that is cut off", .proves("harness-1"))
    func links() async throws {
        try await run { cluster in
            #expect(try await cluster.ask(n1, "ada", timeout: long) == "ada")
            let old = try await cluster.leader()
            try await cluster.isolate(old)
            #expect(try await cluster.leader() != old)
            let cut = cluster.proxy.links.filter { $0.key.from == old || $0.key.to == old }
            await #expect(throws: ProcessClusterError.self) {
                try await cluster.ask(old, "bob", timeout: .milliseconds(300))
            }
            #expect(cut.count == 4 && cut.allSatisfy { cluster.proxy.links[$0.key] == $0.value })
            try await cluster.heal()
            try await cluster.slow(from: n1, to: n2, by: .milliseconds(20))
            try await cluster.inject("disconnect 1 2")
            try await cluster.inject("kill-and-start leader")
            #expect(try await cluster.ask(old, "bob", timeout: long) == "ada")
        }
    }

    @Test("a partition cuts both ports of an actor cluster", .proves("harness-1", "cluster-14"))
    func actors() async throws {
        try await run("actors") { cluster in
            func awaitPeers(_ peers: String) async throws {
                try await cluster.wait(until: peers) { (try? await cluster.ask(n1, "peers")) == peers }
            }
            try await awaitPeers("2 3")
            try await cluster.partition([n1])
            try await awaitPeers("")
            #expect(try await cluster.leader() != n1)
            try await cluster.heal()
            try await awaitPeers("2 3")
        }
    }

    @Test(
        "a link that bypasses the harness fails the run",
        .proves("harness-2", "cluster-14"),
        arguments: [
            ("no-routes", "faults would miss it"), ("routes-as-addresses", "at its announced address"),
            ("no-actor-routes", "only one of the two ports"),
        ]
    )
    func bypass(mode: String, line: String) async throws {
        let error = try await failure {
            try await run(mode) { options in
                options.routeTimeout = .seconds(1)
            } body: { cluster in
                _ = try await cluster.leader()
            }
        }
        #expect(error.reason == .bypassed)
        // A busy machine can fail the check at the start, before the servers have met.
        #expect(
            "\(error)".contains(line) || !error.timeline.contains("the test begins") && mode == "routes-as-addresses"
        )
    }

    @Test("without keepsAllLinks, a server that uses no route at all fails the run")
    func noLinks() async throws {
        let error = try await failure {
            try await run("alone", servers: 2, options: { $0.keepsAllLinks = false }) { _ in }
        }
        #expect(error.reason == .bypassed)
    }

    @Test("a failure shows the faults and the servers' output in one timeline", .proves("harness-4"))
    func timeline() async throws {
        let error = try await failure {
            try await run { cluster in
                try await cluster.inject("kill leader")
                _ = try await cluster.leader()
                throw Mistake()
            }
        }
        #expect(error.reason == .test && error.cause is Mistake)
        #expect(
            "\(error)".contains(
                /(?s)seed \d+.*the node's standing.*kill leader \(server \d\).*\[leader in term.*Mistake/
            )
        )
    }

    @Test("a server that exits fails the run with its last words, unless that is allowed", .proves("harness-4"))
    func exits() async throws {
        func end(_ cluster: ProcessCluster) async throws {
            _ = try? await cluster.ask(n1, "exit", timeout: long)
            // This and the later loops poll, because a test gets no event for the state of another process.
            while cluster.isRunning(n1) { try await Task.sleep(for: .milliseconds(5)) }
        }
        let error = try await failure { try await run("alone", servers: 1, body: end) }
        #expect(error.reason == .exited)
        #expect("\(error)".contains(/(?s)the last words.*server 1 exited with code 3/))
        try await run("alone", servers: 1, options: { $0.allowsExits = true }, body: end)
    }

    /// Runs one server behind a shell script, in which `$0` is the program.
    private func run(script: String, body: (ProcessCluster) async throws -> Void) async throws {
        let program = try ProgramSearch.path(of: "HarnessedServer")
        try await ProcessCluster.run("sh", servers: 1) { options in
            options.arguments = { _ in ["-c", script, program] }
            options.patience = long
        } body: {
            try await body($0)
        }
    }

    @Test("a crash during a stop fails the run", .proves("harness-4"), arguments: [0, 143, 3])
    func crashDuringStop(code: Int) async throws {
        func stop() async throws {
            try await run(script: "trap 'exit \(code)' TERM; \"$0\" alone & wait") { try await $0.stop(n1) }
        }
        guard code == 3 else { return try await stop() }
        #expect(try await failure(stop).reason == .exited)
    }

    @Test("a server that restarts as the test begins still votes")
    func earlyRestart() async throws {
        try await run { cluster in
            try #require(cluster.timeline.contains(/(?s)\[leader in term.*the test begins/))
            // A node reports its term before it has stored it.
            _ = try await cluster.ask(n2, "ada", timeout: long)
            try await cluster.kill(n3)
            try await cluster.kill(n2)
            try await cluster.restart(n2)
            #expect(try await cluster.leader() != n3)
        }
    }

    private func listening(in cluster: ProcessCluster) async -> [NodeID] {
        var ids: [NodeID] = []
        for server in cluster.members where await cluster.client.isListening(on: server.clientPort) {
            ids.append(server.id)
        }
        return ids
    }

    @Test(
        "servers that need a majority to listen restart one by one",
        arguments: testSize(quick: ["reads-first"], full: ["invoices", "reads-first"])
    )
    func postponedStart(mode: String) async throws {
        try await run(mode) { options in
            // Only the check of types reports its wait.
            if mode == "reads-first" { options.minorityTimeout = .milliseconds(100) }
            options.patience = .seconds(Int.max)
        } body: { cluster in
            for server in cluster.servers { try await cluster.kill(server) }
            try await cluster.restart(n1)
            let refusal = await #expect(throws: ProcessClusterError.self) {
                try await cluster.ask(n1, "a", timeout: .milliseconds(20))
            }
            #expect(refusal?.reason == .notSent)
            async let early = cluster.request(n1, "a", timeout: long)
            try await cluster.restart(n2)
            #expect(await listening(in: cluster) == [n1, n2])
            _ = try await early

            try await cluster.isolate(n3)
            try await cluster.restart(n3)
            #expect(await listening(in: cluster) == [n1, n2])
            try await cluster.heal()
            #expect(await listening(in: cluster) == [n1, n2, n3])
        }
    }

    @Test("a server that needs no majority listens when its restart returns", .proves("harness-1"))
    func startInMinority() async throws {
        try await run("actors") { cluster in
            for server in cluster.servers { try await cluster.kill(server) }
            try await cluster.restart(n1)
            #expect(await listening(in: cluster) == [n1])
        }
    }

    @Test("a test may end while a server waits for a majority")
    func endInMinority() async throws {
        try await run("invoices", servers: 2) { cluster in
            for server in cluster.servers { try await cluster.kill(server) }
            try await cluster.restart(n1)
        }
    }

    @Test("endless and negative durations do not trap")
    func extremeDurations() async throws {
        let endless = Duration.seconds(Int.max)
        try await run(servers: 2, options: { $0.faultLength = endless }) { cluster in
            for duration in [endless, .seconds(Int.min)] {
                try await cluster.pause(n1, for: duration)
                try await cluster.slow(from: n1, to: n2, by: duration)
                cluster.injectFaults(for: duration)
            }
            try await cluster.heal()
            _ = try? await cluster.ask(n1, "ada", timeout: .seconds(Int.min))
            #expect(try await cluster.ask(n1, "ada", timeout: endless) == "ada")
        }
    }

    @Test("faults reach a server whose wrapper has left its process group", .proves("harness-3"))
    func ownGroup() async throws {
        try await run(script: "exec \"$0\" wrapper") { cluster in
            let pid = try await cluster.ask(n1, "pid", timeout: long)
            try await cluster.pause(n1)
            while try state(ofProcess: pid) != "T" { try await Task.sleep(for: .milliseconds(10)) }
            try await cluster.kill(n1)
            while try state(ofProcess: pid) != nil { try await Task.sleep(for: .milliseconds(10)) }
        }
    }

    @Test("a server can be asked for its state while its last output is read")
    func lastOutput() async throws {
        let server = try HarnessServer(id: n1)
        let (lines, sink) = AsyncStream.makeStream(of: String.self)
        let gate = DispatchSemaphore(value: 0)
        try server.start {
            try ChildProcess.start("/bin/sh", arguments: ["sh", "-c", "echo $$"], errors: nil, ending: .byGuardian)
        } onLine: { line, _ in
            sink.yield(line)
            gate.wait()
        }
        let pid = try #require(await lines.first { _ in true })
        while try state(ofProcess: pid) != nil { try await Task.sleep(for: .milliseconds(10)) }
        #expect(server.hasProcess)
        gate.signal()
        while server.hasProcess { try await Task.sleep(for: .milliseconds(5)) }
        #expect(server.takeExit() == .code(0))
    }

    @Test("a server that has left its routes fails the run at the first fault", .proves("harness-2"))
    func leftRoutes() async throws {
        // The test uses each route once, in place of the servers.
        let sockets = Mutex<[Socket?]>([])
        let error = try await failure {
            try await run(servers: 2) { options in
                options.routeTimeout = .seconds(1)
                options.arguments = { server in
                    let opened = server.routes.values.map { try? Socket.connect(to: .loopback(port: $0.port)) }
                    sockets.withLock { $0 += opened }
                    return ["alone"]
                }
            } body: { cluster in
                sockets.withLock { $0 = [] }
                try await cluster.wait(until: "the routes close") { cluster.proxy.connectedRoutes.isEmpty }
                try await cluster.kill(n2)
            }
        }
        #expect(error.reason == .bypassed && !error.timeline.contains("kill 2"))
    }

    @Test("the probe of a port does not depend on actors getting their turn")
    func probe() async throws {
        let system = ActorSystem("probe", workers: 1)
        await system.shutdown()
        let socket = try Socket.listen(on: .loopback(port: 0))
        let unused = try Socket.reservePort()
        #expect(await LineClient(in: system).isListening(on: try #require(socket.localAddress).port))
        #expect(await !LineClient(in: system).isListening(on: unused.port))
        withExtendedLifetime((socket, unused)) {}
    }

    /// A client closes the connection when it gets more than one line.
    private struct Talkative: ConnectionBehavior {
        typealias Message = Never
        let connection: Connection

        func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
            try connection.send(Array("yes\nmore".utf8))
        }
    }

    @Test("a connection that ends with its answer is not used again")
    func endedConnection() async throws {
        let system = ActorSystem("lines", workers: 1)
        let socket = try Socket.listen(on: .loopback(port: 0))
        let port = try #require(socket.localAddress).port
        try system.spawn("server") { Listener(on: socket) { Talkative(connection: $0) } }
        let client = LineClient(in: system)
        for _ in 0..<50 { #expect(try await client.ask("a", at: port, timeout: long) == "yes") }
        await system.shutdown()
    }

    @Test("a missing program, an unknown fault and a wrong server are refused")
    func mistakes() async throws {
        for program in ["no-such-program", "/no/such/program"] {
            let error = try await failure { try await ProcessCluster.run(program, servers: 1) { _ in } }
            #expect(error.reason == .start && "\(error)".contains(program))
        }
        var escaped: ProcessCluster?
        try await run("alone", servers: 1) { cluster in
            escaped = cluster
            for text in ["", "explode 1", "kill 2", "power-cut 1", "kill holder", "split 1"] {
                let error = await #expect(throws: ProcessClusterError.self) { try await cluster.inject(text) }
                #expect(error?.reason == .invalid, "\(text)")
            }
        }
        await #expect(throws: ProcessClusterError.self) { try await escaped?.restart(n1) }
    }

    @Test("random faults end with a repair, which leaves down what the test has killed")
    func randomFaults() async throws {
        try await run(options: { $0.seed = 1 }) { cluster in
            #expect(try await cluster.ask(n1, "ada", timeout: long) == "ada")
            try await cluster.kill(n3)
            cluster.injectFaults(for: .milliseconds(900))
            try await cluster.wait(until: "the faults end") { !cluster.isInjectingFaults }
            #expect(cluster.timeline.contains("repair") && cluster.proxy.isHealthy)
            #expect(cluster.members.map(\.isServing) == [true, true, false])
            #expect(try await cluster.ask(n2, "bob", timeout: long) == "ada")
        }
    }

    @Test(
        "a cluster without a leader after random faults fails the run",
        .proves("harness-5"),
        arguments: [true, false]
    )
    func deadCluster(awaitsFaults: Bool) async throws {
        let error = try await failure {
            try await run("leads-once", servers: 1, options: { $0.recoveryTimeout = .milliseconds(100) }) { cluster in
                try await cluster.inject("kill-and-start leader")
                cluster.injectFaults(for: awaitsFaults ? .milliseconds(50) : .seconds(3600))
                try await cluster.wait(until: "the faults have happened") {
                    awaitsFaults ? !cluster.isInjectingFaults : cluster.timeline.contains(/(kill|pause) 1/)
                }
            }
        }
        #expect(error.reason == .timedOut && "\(error)".contains("a leader after the last repair"))
    }

    @Test("a run fails if it ends before the first of its random faults")
    func noFault() async throws {
        let error = try await failure { try await run("alone", servers: 1) { $0.injectFaults(for: .zero) } }
        #expect(error.reason == .invalid && "\(error)".contains("ended before any fault"))
    }

    @Test("a pass names a server that has not rejoined", arguments: [true, false])
    func rejoining(rejoins: Bool) async throws {
        var ended: ProcessCluster?
        try await run { options in
            options.arguments = { $0.isFirstStart || rejoins ? [] : ["alone"] }
            options.keepsAllLinks = rejoins
            options.recoveryTimeout = rejoins ? long : .milliseconds(100)
        } body: { cluster in
            ended = cluster
            for server in cluster.servers { _ = try await cluster.ask(server, "ada", timeout: long) }
            try await cluster.kill(n3)
            try await cluster.restart(n3)
        }
        let summary = try #require(ended).summary
        #expect(summary.contains("WITHOUT A ROLE") == !rejoins && summary.hasSuffix("server 3") == !rejoins)
    }

    @Test("no leader is required if the test keeps the majority down", .proves("harness-5"))
    func majorityKeptDown() async throws {
        try await run("leads-once", servers: 1) { cluster in
            #expect(cluster.summary.hasSuffix("no fault happened"))
            try await cluster.inject("kill leader")
            cluster.injectFaults(for: .milliseconds(50))
            try await cluster.wait(until: "the faults end") { !cluster.isInjectingFaults }
            #expect(cluster.summary.hasSuffix("the faults were kill (1)"))
        }
    }

    @Test("a program that reports no roles needs no leader, and its timeline names none", .proves("harness-5"))
    func noRoles() async throws {
        try await run("alone", servers: 1) { cluster in
            cluster.injectFaults(for: .milliseconds(50))
            try await cluster.wait(until: "the faults end") { !cluster.isInjectingFaults }
            #expect(cluster.timeline.contains(/(kill|pause) 1/) && !cluster.timeline.contains("leader"))
        }
    }

    @Test("a server that has missed 100 commands gets a snapshot")
    func snapshots() async throws {
        try await run("tally") { cluster in
            try await cluster.kill(n3)
            for _ in 0..<100 { _ = try await cluster.request(n1, "add", timeout: long) }
            try await cluster.restart(n3)
            #expect(try await cluster.request(n3, "restored", timeout: long) != "0")
        }
    }

    @Test("a kill does not hide a trap", .proves("harness-4"))
    func trap() async throws {
        let error = try await failure {
            try await run("alone", servers: 1, options: { $0.variables["SWIFT_BACKTRACE"] = "enable=yes" }) { cluster in
                let pid = try await cluster.ask(n1, "pid", timeout: long)
                async let answer = try? cluster.ask(n1, "trap", timeout: long)
                // The runtime starts a process for the backtrace. Without backtraces, the exit ends the wait.
                try await cluster.wait(until: "the backtrace begins") { (try? hasChild(pid)) == true }
                try await cluster.kill(n1)
                _ = await answer
            }
        }
        #expect(error.reason == .exited)
    }

    private func hasChild(_ pid: String) throws -> Bool {
        let arguments = ["sh", "-c", "pgrep -P \(pid)"]
        let search = try ChildProcess.start("/bin/sh", arguments: arguments, errors: nil, ending: .byGuardian)
        search.readLines(longestLineBytes: 100) { _ in }
        return search.reap(waits: true) == .code(0)
    }

    private struct EchoModel: SequentialModel {
        let initialState = 0

        func apply(_ line: String, to state: inout Int) -> String { line }
    }

    @Test("a refused request is recorded as failed, and one with another error as unknown")
    func recording() async throws {
        let history = HistoryRecorder<EchoModel>()
        try await run("alone", servers: 1) { cluster in
            #expect(try await cluster.ask(n1, "refuse", timeout: long) == "error: \(NotDone(.noLeader))")
            for line in ["pid", "refuse", "throw", "down"] {
                if line == "down" { try await cluster.kill(n1) }
                let answer = try? await history.record(client: 1, key: "", line, clock: { cluster.microseconds }) {
                    try await cluster.request(n1, line, timeout: long)
                }
                #expect((answer != nil) == (line == "pid"))
            }
        }
        let outcomes = history.history.operations.map { "\($0.outcome)".prefix { $0 != "(" } }
        #expect(outcomes == ["answered", "failed", "unknown", "failed"])
    }

    @Test("no server outlives a test that gets SIGKILL, not even a paused one", .proves("harness-3"))
    func killedTest() async throws {
        let program = try ProgramSearch.path(of: "HarnessedServer")
        let test = try ChildProcess.start(
            program,
            arguments: [program],
            errors: nil,
            ending: .byItself(ignoresHangup: true)
        )
        let lines = AsyncStream<String> { continuation in
            Thread.detachNewThread {
                test.readLines(longestLineBytes: 4096) { line in
                    test.send(.kill)
                    continuation.yield(line)
                }
                continuation.finish()
            }
        }
        var words: [String] = []
        for await line in lines { words += line.split(separator: "\t").map(String.init) }
        #expect(test.reap(waits: true) == .signal(9))
        try #require(words.count == 3, "\(words)")
        for pid in words.dropFirst() {
            while try state(ofProcess: pid) != nil { try await Task.sleep(for: .milliseconds(10)) }
        }
        try FileManager.default.removeItem(atPath: words[0])
    }

    @Test("a program gets its settings as variables, and none of the test's descriptors")
    func variables() async throws {
        // Unlike those of the library, this descriptor is not closed by `exec`.
        let pipe = Pipe()
        let number = pipe.fileHandleForWriting.fileDescriptor
        let script =
            "test -e /dev/fd/\(number) && echo leaked; env | grep -e HARNESS_ -e ^OWN= | sort; "
            + "exec HarnessedServer alone"
        let folder = FileSystem.split(try ProgramSearch.path(of: "HarnessedServer")).directory
        try await ProcessCluster.run("sh", servers: 1) { options in
            options.arguments = { _ in ["-c", script] }
            options.variables = ["OWN": "yes", "PATH": "\(folder):/usr/bin:/bin"]
        } body: { cluster in
            try await cluster.wait(until: "the variables are printed") { cluster.timeline.contains("OWN=yes") }
            let server = cluster.environment(of: n1)
            #expect(cluster.timeline.contains("CONCLAVE_HARNESS_PEERS=1=127.0.0.1:\(server.peerPort)\n"))
            #expect(cluster.timeline.contains("CONCLAVE_HARNESS_FIRST_START=1") && !cluster.timeline.contains("leaked"))
            var variables = server.variables
            #expect(try HarnessEnvironment.read { variables[$0] } == server)
            variables["CONCLAVE_HARNESS_ROUTES"] = "2"
            #expect(throws: (any Error).self) { try HarnessEnvironment.read { variables[$0] } }
        }
        withExtendedLifetime(pipe) {}
    }
}
