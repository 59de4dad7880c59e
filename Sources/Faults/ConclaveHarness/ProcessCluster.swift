import Conclave
import ConclaveFaultLanguage
import ConclaveNet
public import ConclaveRaft
import ConclaveSeededRandom
import ConclaveSystem
import Dispatch
public import RaftCore
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Runs your program as the servers of a cluster, in real processes on this machine, and breaks them on request.
///
/// ```swift
/// try await ProcessCluster.run(program, servers: 3) { cluster in
///     let first = try await cluster.ask(cluster.servers[0], "ada", timeout: .seconds(60))
///     try await cluster.isolate(cluster.leader())
///     let second = try await cluster.ask(cluster.leader(), "bob", timeout: .seconds(60))
///     try #require(first == "ada" && second == "ada")
/// }
/// ```
///
/// Each server gets an id, a directory, free ports, and routes to the others through a proxy: see
/// `HarnessEnvironment`. Each call for a fault returns when the fault is in effect. No server outlives the run, even if
/// the test's process is killed. Several clusters can run at the same time, and none needs root.
public final class ProcessCluster: Sendable {
    /// The settings of a run.
    public struct Options: Sendable {
        /// The program's arguments at each start of a server; none by default.
        public var arguments: @Sendable (HarnessEnvironment) -> [String] = { _ in [] }
        /// Further environment variables for all servers. They also inherit those of the test.
        public var variables: [String: String] = [:]
        /// Chooses the faults of ``ProcessCluster/injectFaults(for:)``; random by default. The timeline names it.
        public var seed = UInt64.random(in: 0..<1_000_000)
        /// The limit for each wait, such as for a start or a leader; 60 s by default. It only stops a hang.
        public var patience = Duration.seconds(60)
        /// Whether a server has started when its client port listens, which is the default, or else its peer port.
        public var waitsForClientPort = true
        /// Whether each server keeps a connection to each other one, as Conclave's do; true by default.
        ///
        /// The run then fails unless every link uses its route. If false, it fails only if a server has had no
        /// connection through the harness at all.
        public var keepsAllLinks = true
        /// Whether a server may exit by itself; false by default, so that a crash fails the run.
        public var allowsExits = false
        /// Whether random faults may overlap, and may kill all servers at once; false by default.
        ///
        /// Set it unless the program promises to survive only one fault at a time.
        public var overlapsFaults = false
        /// How long each random fault lasts; nil by default, which lets the seed choose up to 4.5 s.
        ///
        /// Choose more than your program's longest timeout. For example, the jobs of an actor cluster leave a silent
        /// server after about 8 s, so use 15 s. The last fault ends early if the time of `injectFaults` is over.
        public var faultLength: Duration?
        /// Replaces `patience` in the check of the routes, for tests.
        var routeTimeout: Duration?
        /// Replaces `patience` in the wait for a server that cannot reach a majority, for tests.
        var minorityTimeout: Duration?
        /// Limits the waits for a leader after random faults, and for all roles at the end, for tests.
        var recoveryTimeout: Duration?
    }

    /// The ids of all servers, from 1, including those that are down.
    public let servers: [NodeID]
    /// Has a directory for each server. It is deleted unless the run fails.
    public let directory: String

    let options: Options
    let members: [HarnessServer]
    let proxy: FaultProxy
    let client: LineClient
    let log = Timeline()
    let state: Mutex<State>
    private let program: String
    /// The port of the proxy for each route.
    private let entrances: [FaultProxy.Route: HostAddress]

    struct State {
        var random: SplitMix64
        /// The first failure. All later calls throw it.
        var failure: ProcessClusterError?
        var injections: [Task<Void, Never>] = []
        var runningInjections = 0
        var hasHadFault = false
        var hasCalledForRandomFaults = false
        /// How often each fault has happened, by its first word.
        var faultCounts: [String: Int] = [:]
        /// Whether the cluster has yet to show a leader after random faults.
        var needsRecovery = false
        /// The servers that the test has ended. Random faults do not restart them.
        var keptDown: Set<NodeID> = []
        /// The servers that neither led nor followed the leader at the end.
        var withoutRole: [NodeID] = []
    }

    /// Starts a cluster, runs `body`, and kills all servers. A run that passes prints one line with its faults,
    /// and with the servers that had no role at the end.
    ///
    /// `body` begins when all servers have started, and all their links run through the harness. Conclave's nodes have
    /// then had their first election. The links are checked again before the first fault, and after `body`.
    /// If the process may open fewer than 4,096 files, this raises its soft limit.
    ///
    /// - Parameters:
    ///   - program: a path, or the name of an executable that is built with the test or is in `PATH`.
    ///   - count: the number of servers, 1 to 9.
    ///   - options: changes the settings.
    ///   - isolation: where `body` runs.
    ///   - body: the test. Let it throw if it fails, as `#require` does, so that the error gets the timeline.
    /// - Returns: the result of `body`.
    /// - Throws: ``ProcessClusterError``, also for an error of `body`.
    @discardableResult
    public static func run<Value: Sendable>(
        _ program: String,
        servers count: Int,
        options: (inout Options) -> Void = { _ in },
        isolation: isolated (any Actor)? = #isolation,
        body: (ProcessCluster) async throws -> Value
    ) async throws -> Value {
        precondition((1...9).contains(count), "a cluster has 1 to 9 servers, not \(count)")
        var settings = Options()
        options(&settings)
        // Nine servers need about 500, and macOS allows 256.
        CurrentProcess.raiseDescriptorLimit(to: 4096)
        let system = ActorSystem("harness", workers: 1, failureOutput: .none)
        let cluster: ProcessCluster
        do { cluster = try ProcessCluster(try ProgramSearch.path(of: program), count, settings, in: system) } catch {
            await system.shutdown()
            throw error as? ProcessClusterError ?? ProcessClusterError(.start, "the cluster cannot start: \(error)")
        }
        let result: Result<Value, any Error>
        do {
            try await cluster.begin()
            let value = try await body(cluster)
            await cluster.endInjections()
            cluster.log.add("the test ends")
            try cluster.checkFaultsAtEnd()
            try await cluster.checkRecoveryAtEnd()
            try await cluster.checkRoutesAtEnd()
            try await cluster.checkPostponedStartsAtEnd()
            try await cluster.recordServersWithoutRole()
            result = .success(value)
        } catch {
            result = .failure(error)
        }
        await cluster.endInjections()
        await runBlocking { for server in cluster.members { server.close() } }
        await system.shutdown()
        return try cluster.conclude(result)
    }

    private init(_ program: String, _ count: Int, _ options: Options, in system: ActorSystem) throws {
        self.program = program
        self.options = options
        state = Mutex(State(random: SplitMix64(seed: options.seed)))
        servers = (1...count).map { NodeID(UInt64($0)) }
        members = try servers.map(HarnessServer.init)
        proxy = try FaultProxy(in: system)
        client = LineClient(in: system)
        var entrances: [FaultProxy.Route: HostAddress] = [:]
        for route in Self.routes(among: members, to: \.peerPort) + Self.routes(among: members, to: \.actorPort) {
            entrances[route] = HostAddress(try proxy.open(route))
        }
        self.entrances = entrances
        let name = "conclave-harness-" + String(UInt64.random(in: .min ... .max), radix: 16)
        directory = FileManager.default.temporaryDirectory.appending(path: name).path
        try FileSystem.makeDirectory(directory, permissions: 0o700)
        for id in servers { try FileSystem.makeDirectory("\(directory)/server-\(id.rawValue)") }
    }

    static func routes(among servers: [HarnessServer], to port: (HarnessServer) -> UInt16) -> [FaultProxy.Route] {
        servers.flatMap { receiver in
            let links = Link.all(from: servers.map(\.id), to: [receiver.id])
            return links.map { FaultProxy.Route(link: $0, address: .loopback(port: port(receiver))) }
        }
    }

    private func begin() async throws {
        log.add("start \(servers.map(\.word).joined(separator: ", ")) with \(program)")
        for server in members { try spawn(server) }
        for server in members { try await awaitStart(of: server) }
        try await checkRoutesAtStart()
        // A server that restarts without a term does not vote, because it may have lost its directory.
        try await wait(for: "the first election") { members.contains(where: \.reports.awaitsElection) ? nil : () }
        log.add("the test begins")
    }

    private func conclude<Value>(_ result: Result<Value, any Error>) throws(ProcessClusterError) -> Value {
        recordExits()
        let ended = ProcessClusterError(.invalid, "the run has ended. Use the cluster only in the body of `run`")
        var failure = state.withLock { exchange(&$0.failure, with: ended) }
        switch result {
        case .success(let value) where failure == nil:
            try? FileManager.default.removeItem(atPath: directory)
            print(summary)
            return value
        case .success: break
        case .failure(let error as ProcessClusterError): failure = failure ?? error
        case .failure(let error):
            failure = failure ?? ProcessClusterError(.test, "the test has failed: \(error)")
            failure?.cause = error
        }
        var error = failure ?? ended
        error.timeline = timeline
        throw error
    }

    var summary: String {
        let counts = state.withLock { $0.faultCounts }.sorted { $0.key < $1.key }.map { "\($0) (\($1))" }
        let faults = counts.isEmpty ? "no fault happened" : "the faults were " + counts.joined(separator: ", ")
        let missing = state.withLock { $0.withoutRole }.map { "server \($0.rawValue)" }.joined(separator: ", ")
        let warning = missing.isEmpty ? "" : "; WITHOUT A ROLE at the end: \(missing)"
        return "ProcessCluster, seed \(options.seed): \(faults)\(warning)"
    }

    // MARK: Looking at the cluster

    /// The time since the start of the run, as in the timeline. Use it for a `HistoryRecorder`.
    public var microseconds: UInt64 { UInt64(log.now / .microseconds(1)) }

    /// The faults and the last 1,000 lines of each server's standard output and error, in the order of time.
    public var timeline: String { "seed \(options.seed), files in \(directory)\n" + log.text }

    /// What the harness tells a server, for example its client port.
    ///
    /// - Precondition: `server` is one of ``servers``.
    public func environment(of server: NodeID) -> HarnessEnvironment {
        environment(of: member(server), isFirstStart: false)
    }

    /// Whether the server has a process, which may be paused.
    ///
    /// - Precondition: `server` is one of ``servers``.
    public func isRunning(_ server: NodeID) -> Bool { member(server).hasProcess }

    /// Waits for a leader that a majority of the servers follows in its term, over links that are not cut.
    ///
    /// So after a fault that takes the leader away, it returns the next one. It rests on the servers' own reports.
    ///
    /// - Throws: ``ProcessClusterError``; `CancellationError`.
    public func leader() async throws -> NodeID {
        try await wait(for: "a leader. A majority must run, reach each other, and report their roles") {
            members.leader(behind: proxy)
        }
    }

    /// Sends one line to the server's client port, and returns the line that it answers, without the line end.
    ///
    /// ```swift
    /// let first = try await cluster.ask(cluster.servers[0], "ada", timeout: .seconds(60))
    /// ```
    ///
    /// Faults of links do not affect it. Calls may overlap, and later calls use the same connections.
    /// `HarnessEnvironment.serve` is the server's side. Its errors arrive as text, unlike with
    /// ``request(_:_:timeout:)``.
    ///
    /// - Throws: ``ProcessClusterError``, with `notSent` or `unanswered` if there is no answer.
    public func ask(_ server: NodeID, _ line: String, timeout: Duration = .seconds(10)) async throws -> String {
        ErrorLine.unmarked(try await send(line, to: server, timeout: timeout))
    }

    /// Like ``ask(_:_:timeout:)``, but throws if the answer begins with `error: `, as it does if the server has thrown.
    ///
    /// `HistoryRecorder` has an example.
    ///
    /// The error has the `mayHaveTakenEffect` of the server's error, so `HistoryRecorder.record` can use it.
    ///
    /// - Throws: ``ProcessClusterError``, with `notSent` if the request has had no effect, or with `unanswered` if its
    ///   outcome is unknown.
    public func request(_ server: NodeID, _ line: String, timeout: Duration = .seconds(10)) async throws -> String {
        let answer = try await send(line, to: server, timeout: timeout)
        guard let reason = ErrorLine.reason(of: answer) else { return answer }
        throw ProcessClusterError(reason, "server \(server.rawValue) has answered: \(answer)")
    }

    private func send(_ line: String, to server: NodeID, timeout: Duration) async throws -> String {
        try check()
        guard servers.contains(server), !line.utf8.contains(UInt8(ascii: "\n")),
            line.utf8.count <= LineClient.longestLineBytes
        else {
            throw ProcessClusterError(.invalid, "send one line of at most 1 MB, to a server from 1 to \(servers.count)")
        }
        guard isRunning(server) else { throw ProcessClusterError(.notSent, "server \(server.rawValue) is down") }
        let left = try await awaitPostponedStart(of: member(server), within: max(timeout, .zero))
        return try await client.ask(line, at: member(server).clientPort, timeout: left)
    }

    // MARK: For the faults

    func member(_ id: NodeID) -> HarnessServer {
        guard let server = members.first(where: { $0.id == id }) else {
            preconditionFailure("\(id) is not a server of this cluster")
        }
        return server
    }

    private func environment(of server: HarnessServer, isFirstStart: Bool) -> HarnessEnvironment {
        func routes(to port: (HarnessServer) -> UInt16) -> [NodeID: HostAddress] {
            var routes: [NodeID: HostAddress] = [:]
            for route in Self.routes(among: members, to: port) where route.link.from == server.id {
                routes[route.link.to] = entrances[route]
            }
            return routes
        }
        return HarnessEnvironment(
            id: server.id,
            directory: "\(directory)/server-\(server.id.rawValue)",
            isFirstStart: isFirstStart,
            clientPort: server.clientPort,
            peers: Dictionary(uniqueKeysWithValues: members.map { ($0.id, .loopback(port: $0.peerPort)) }),
            routes: routes(to: \.peerPort),
            actorPort: server.actorPort,
            actorRoutes: routes(to: \.actorPort)
        )
    }

    /// Does nothing if the server has a process.
    func spawn(_ server: HarnessServer) throws {
        // The user's closure may call the cluster, so it must not run under the server's lock.
        let environment = environment(of: server, isFirstStart: !server.hasStarted)
        let arguments = [program] + options.arguments(environment)
        let variables = Backtrace.disabled(in: options.variables).merging(environment.variables) { _, own in own }
        do {
            try server.start {
                try ChildProcess.start(
                    program,
                    arguments: arguments,
                    variables: variables,
                    errors: nil,
                    ending: .byGuardian
                )
            } onLine: { [log, id = server.id] _, text in
                log.add(text, of: id)
            }
        } catch {
            throw fail(.start, "cannot run \(program): \(error)")
        }
    }

    func wait(until what: String, _ isTrue: () async -> Bool) async throws {
        _ = try await wait(for: "this: \(what)") { await isTrue() ? true : nil }
    }

    @discardableResult
    func wait<Value>(for what: String, _ look: () async -> Value?) async throws -> Value {
        if let value = try await poll(within: options.patience, look) { return value }
        throw timeout(of: what)
    }

    func timeout(of what: String) -> ProcessClusterError {
        ProcessClusterError(.timedOut, "waited \(options.patience) for \(what)")
    }

    /// The operating system and other processes announce no changes, so this looks again and again.
    func poll<Value>(within timeLimit: Duration, _ look: () async throws -> Value?) async throws -> Value? {
        let start = ContinuousClock.now
        while true {
            let isLate = ContinuousClock.now - start > timeLimit
            let value = try await look()
            try check()
            if value != nil || isLate { return value }
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    /// Throws if the run has failed.
    func check() throws(ProcessClusterError) {
        recordExits()
        recordLeadersWithoutRoutes()
        if let failure = state.withLock({ $0.failure }) { throw failure }
    }

    private func recordExits() {
        for server in members {
            guard let exit = server.takeExit() else { continue }
            let text = "server \(server.id.rawValue) \(exit.text)"
            log.add(text)
            if !options.allowsExits { fail(.exited, "\(text), which no fault explains") }
        }
    }

    /// Fails the run, even if the test catches the error.
    @discardableResult
    func fail(_ reason: ProcessClusterError.Reason, _ message: String) -> ProcessClusterError {
        let error = ProcessClusterError(reason, message)
        state.withLock { if $0.failure == nil { $0.failure = error } }
        return error
    }
}

/// Runs code that blocks.
func runBlocking<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
    await withCheckedContinuation { continuation in
        DispatchQueue(label: "conclave.harness").async { continuation.resume(returning: body()) }
    }
}
