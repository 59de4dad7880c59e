import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveRaft

/// Real files and sockets. The lease is long and so are the timeouts, so that a busy machine changes nothing.
@Suite(.admitted(.realTime)) final class OneProcessTests: Sendable {
    private let temporary = TemporaryDirectory()
    private var root: String { temporary.path }
    private let patience = Duration.seconds(120)
    private let warnings = Mutex<[String]>([])

    private var directory: String { root + "/1" }

    private func start(_ options: ActorClusterOptions) async throws -> ActorCluster {
        var options = options
        options.lease = .seconds(10)
        let system = ActorSystem("alone", workers: 2)
        system.onLog { [weak self] line in
            if line.level >= .warning { self?.warnings.withLock { $0.append(line.text) } }
        }
        do { return try await ActorCluster(options, in: system) } catch {
            await system.shutdown()
            throw error
        }
    }

    private func add(_ amount: Int, on cluster: ActorCluster) async throws -> Int {
        try await cluster.host(DurableSum.self).ask("a", timeout: patience) { .add(amount, $0) }
    }

    private func runAlone(adding amount: Int) async throws -> Int {
        let cluster = try await start(ActorClusterOptions(directory: directory))
        let total = try await add(amount, on: cluster)
        await cluster.system.shutdown()
        return total
    }

    private func refusal(of options: ActorClusterOptions) async -> String {
        let error = await #expect(throws: RaftNodeError.self) { try await self.start(options) }
        #expect(error?.reason == .storage)
        return error?.description ?? ""
    }

    private func usedBytes() throws -> Int {
        try FileManager.default.contentsOfDirectory(atPath: directory).reduce(0) { total, name in
            try total + (URL(filePath: "\(directory)/\(name)").resourceValues(forKeys: [.fileSizeKey]).fileSize ?? 0)
        }
    }

    @Test("a directory keeps its state in 2 MiB, and only its first start is announced", .proves("cluster-12"))
    func restart() async throws {
        #expect(try await runAlone(adding: 5) == 5)
        #expect(try await runAlone(adding: 2) == 7)
        #expect(try usedBytes() < 2_200_000)
        #expect(warnings.withLock { $0.count { $0.contains("\(directory) had no data") } } == 1)
    }

    @Test("a small state keeps a small directory, however often it changes")
    func steadySize() async throws {
        let cluster = try await start(ActorClusterOptions(directory: directory))
        let sums = try cluster.host(DurableSum.self)
        for _ in 0..<3000 { _ = try await sums.ask("a", timeout: patience) { .add(1, $0) } }
        await cluster.system.shutdown()
        #expect(try usedBytes() < 9 << 20)
    }

    @Test("a second server on the directory is refused, and the first continues")
    func secondServer() async throws {
        let cluster = try await start(ActorClusterOptions(directory: directory))
        let text = await refusal(of: ActorClusterOptions(directory: directory))
        #expect(text.contains("\(directory) is in use by process \(getpid())"))
        #expect(try await add(1, on: cluster) == 1)
        await cluster.system.shutdown()
    }

    @Test("a server that runs alone has no address, takes no port and adds no server", .proves("cluster-12"))
    func staysAlone() async throws {
        var options = ActorClusterOptions(directory: directory)
        let cluster = try await start(options)
        #expect(cluster.address.isEmpty)
        let error = await #expect(throws: ClusterError.self) { try await cluster.add(NodeID(2), at: "127.0.0.1:1") }
        #expect(error?.reason == .invalid && error?.description.contains("runs alone") == true)
        await cluster.system.shutdown()
        options.actorPort = 0
        await #expect(throws: ClusterError.self) { try await self.start(options) }
    }

    @Test("the remains of a lost log begin no new cluster", arguments: [["segment-"], ["segment-", "IDENTITY"]])
    func lostLog(prefixes: [String]) async throws {
        _ = try await runAlone(adding: 1)
        for name in try FileManager.default.contentsOfDirectory(atPath: directory)
        where prefixes.contains(where: name.hasPrefix) {
            try FileManager.default.removeItem(atPath: "\(directory)/\(name)")
        }
        for _ in 0..<2 {
            #expect(await refusal(of: ActorClusterOptions(directory: directory)).contains("its log is missing"))
        }
    }

    @Test("a directory grows to three servers with its data, and then never runs alone", .proves("cluster-12"))
    func growth() async throws {
        let alone = try await start(ActorClusterOptions(directory: directory))
        let sums = try alone.host(DurableSum.self)
        // Enough for a snapshot, which then holds a configuration without addresses.
        for _ in 0..<1200 { _ = try await sums.ask("a", timeout: patience) { .add(1, $0) } }
        await alone.system.shutdown()

        let grown = ActorClusterOptions(directory: directory, isNewCluster: false)
        let first = try await start(grown)
        var others: [ActorCluster] = []
        for id in [NodeID(2), NodeID(3)] {
            let other = try await start(ActorClusterOptions(joiningAs: id, directory: "\(root)/\(id.rawValue)"))
            try await first.add(id, at: other.address, timeout: patience)
            others.append(other)
        }
        #expect(try await add(1, on: others[0]) == 1201)
        // Polls the status, because these servers run in real time and `add` returns before they vote.
        while first.status.members.count(where: \.isVoter) < 3 { try await Task.sleep(for: .milliseconds(20)) }
        await first.system.shutdown()
        #expect(try await add(1, on: others[1]) == 1202)

        #expect(await refusal(of: ActorClusterOptions(directory: directory)).contains("with other servers (n2, n3)"))
        try FileManager.default.removeItem(atPath: directory)
        #expect(await refusal(of: grown).contains("has no data"))
        await withTaskGroup { group in
            for other in others { group.addTask { await other.system.shutdown() } }
        }
    }

    private func startAndLoseLog(in system: ActorSystem) async throws {
        let cluster = try await ActorCluster(directory: directory, in: system)
        _ = try await add(1, on: cluster)
        try FileManager.default.removeItem(atPath: directory)
        while (try? await add(1, on: cluster)) != nil {}
        _ = try await cluster.terminated()
    }

    @Test("a service throws when its server has failed", .proves("stop-17"), arguments: [false, true])
    func deadServer(failsFirst: Bool) async throws {
        let system = ActorSystem("alone", workers: 2, failureOutput: .none)
        if failsFirst { try await startAndLoseLog(in: system) }
        let service = Task { try await system.run() }
        if !failsFirst { try await startAndLoseLog(in: system) }
        await #expect(throws: ClusterError.self) { try await service.value }
    }

    @Test("its lease ends with its lock, also while a snapshot delays the end of Raft", .timeLimit(.minutes(1)))
    func slowSnapshot() async throws {
        let system = ActorSystem("alone", workers: 2, failureOutput: .none)
        let cluster = try await ActorCluster(directory: directory, in: system)
        let named = try system.spawn { LedgerCounter(token: 1) }
        _ = try await cluster.register(named, as: "a", timeout: patience)
        let snapshot = DispatchSemaphore(value: 0)
        await withCheckedContinuation { began in
            cluster.replica.raft.snapshots.send(
                .run {
                    began.resume()
                    snapshot.wait()
                }
            )
        }
        try FileManager.default.removeItem(atPath: directory)
        while (try? await add(1, on: cluster)) != nil {}
        _ = try? await named.terminated()
        #expect(cluster.localStatus.epoch == nil)
        #expect(system.serverFailure is ClusterError)
        snapshot.signal()
        await system.shutdown()
    }

    @Test("a service does not throw after its server was stopped on purpose")
    func stoppedServer() async throws {
        let cluster = try await start(ActorClusterOptions(directory: directory))
        let service = Task { try await cluster.system.run() }
        await cluster.stop()
        service.cancel()
        try await service.value
    }

    @Test("the program in README.md runs as printed, twice")
    func readme() async throws {
        let source = repositoryRoot.appending(path: "Tests/Programs/ReadmeBank/main.swift")
        let readme = try String(contentsOf: repositoryRoot.appending(path: "README.md"), encoding: .utf8)
        let program = try String(contentsOf: source, encoding: .utf8).trimmingPrefix("// Examples of README.md\n\n")
        #expect(readme.contains("```swift\n\(program)```"))
        // The program has the default timeout of 5 s, which a disk can exceed while other tests keep it busy.
        let folder = try TemporaryDirectory.inMemory()
        let first = try await runReadme(in: folder)
        let second = try await runReadme(in: folder)
        #expect(first.count == 2 && first[0].contains("bank-data had no data") && first[1] == "true 90", "\(first)")
        #expect(second == ["true 80"], "\(second)")
    }

    /// The lines of standard error and standard output.
    private func runReadme(in directory: TemporaryDirectory) async throws -> [String] {
        let folder = URL(filePath: CommandLine.arguments[0]).resolvingSymlinksInPath().deletingLastPathComponent()
        let process = Process()
        process.executableURL = folder.appending(path: "ReadmeBank")
        process.currentDirectoryURL = directory.url
        let output = Pipe()
        process.standardOutput = output
        process.standardError = output
        try process.run()
        return await withCheckedContinuation { continuation in
            Thread.detachNewThread {
                let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
                process.waitUntilExit()
                continuation.resume(returning: text.split(separator: "\n").map(String.init))
            }
        }
    }
}
