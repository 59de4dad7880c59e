import ConclaveTestSupport
import RaftCore
import SocketTestSupport
import Synchronization
import Testing

@testable import Conclave
@testable import ConclaveRaft

@Suite("Warnings before a node's limits", .admitted(.realTime), .timeLimit(.minutes(1))) struct SizeWarningTests {
    /// Claims as much memory as the last command says.
    private struct Ballast: CodableStateMachine {
        var memoryBytes = 0

        mutating func apply(_ mebibytes: Int) -> Int {
            memoryBytes = mebibytes << 20
            return mebibytes
        }

        func answer(_ query: Int) -> Int { memoryBytes }
    }

    private static let hour: UInt64 = 3_600_000_000_000

    @Test("a size that wavers is due once, and again after it has fallen well below", .proves("size-2"))
    func wavering() {
        var crossings = Crossings<Int>()
        let due = [599, 600, 599, 700, 500, 600, 499, 599, 600].map { amount in
            crossings.follow(0, amount: amount, limit: 800)
            return crossings.takeDue(at: 0).count
        }
        #expect(due == [0, 1, 0, 0, 0, 0, 0, 0, 1])
    }

    @Test("after five warnings in an hour, further subjects wait for one warning", .proves("size-2"))
    func quota() {
        var crossings = Crossings<Int>()
        let counts = (0..<100).map { subject in
            crossings.follow(subject, amount: 600 + subject, limit: 800)
            return crossings.takeDue(at: UInt64(subject)).count
        }
        #expect(counts.reduce(0, +) == 5)
        crossings.follow(99, amount: 599, limit: 800)
        #expect(crossings.takeDue(at: Self.hour).map(\.subject) == (5..<99).reversed())
    }

    @Test("a node warns of its state once, and after a restart only if it is still large", .proves("size-2"))
    func state() async throws {
        let storage = RaftStorage.memory()
        func warnings(after sizes: [Int]) async throws -> [String] {
            let system = ActorSystem.pauseless("sizes")
            let lines = Mutex<[String]>([])
            system.onLog(from: .warning) { line in lines.withLock { $0.append(line.text) } }
            var options = RaftNodeOptions(cluster: "sizes", id: NodeID(1), members: [NodeID(1)])
            options.isNewCluster = true
            options.memoryLimitBytes = 64 << 20
            let network = RaftTransport.inMemory(RaftNetwork())
            let node = try RaftNode(options, machine: Ballast(), storage: storage, transport: network, in: system)
            let client = try RaftClient([node], in: system)
            for size in sizes { _ = try await client.submit(size, timeout: .seconds(30)) }
            let bytes = try await client.query(0, timeout: .seconds(30))
            #expect(node.status.stateBytes >= bytes && node.status.stateLimitBytes == 32 << 20)
            let process = try #require(node.server.status.processMemory).memory
            #expect((1 << 20..<process.limitBytes).contains(process.residentBytes))
            await system.shutdown()
            return lines.withLock { $0.filter { $0.contains("all state") } }
        }
        #expect(try await warnings(after: [23]) == [])
        let first = try await warnings(after: [25, 23, 26])
        #expect(first.count == 1 && first[0].contains("25 MiB of its limit of 32 MiB"))
        #expect(first.allSatisfy { $0.contains("Raise memoryLimitBytes") })
        #expect(try await warnings(after: []).count == 1)
        _ = try await warnings(after: [1])
        #expect(try await warnings(after: []) == [])
    }

    @Test("sizes from the replay of a log cause no warning")
    func replay() {
        var alarm = StateAlarm(limitBytes: 100, replaying: LogPosition(index: LogIndex(9), term: Term(2)))
        let due = [(8, 2), (8, 3)].map { (index: UInt64, term: UInt64) in
            alarm.isDue(sizeBytes: 90, after: LogPosition(index: LogIndex(index), term: Term(term)), at: 0)
        }
        #expect(due == [false, true])
    }

    private func warnings(residentMiB: [Int], limit: Int? = nil, files: [String: String]) -> [String] {
        let groups = ControlGroups(
            membership: "4:memory:/a/b\n0::/a/b",
            mounts: "1 0 0:1 / /v1 rw - cgroup cgroup rw,memory\n2 0 0:2 / /v2 rw - cgroup2 cgroup2 rw"
        )
        let lines = Mutex<[String]>([])
        let watch = ProcessMemoryWatch(
            limit: limit.map { MemoryLimit(totalBytes: $0 << 20) },
            option: "--memory",
            status: StatusCache(RaftStatus(id: NodeID(1), configuration: .unknown))
        ) { text in lines.withLock { $0.append(text) } }
        for size in residentMiB {
            let memory = ProcessMemory(residentBytes: size << 20, machineBytes: 1 << 30, groups: groups) {
                files[$0] ?? ""
            }
            watch.check(memory, at: 0)
        }
        return lines.withLock { $0 }
    }

    @Test(
        "a process without a limit that fits warns near the memory of its container",
        .proves("size-3"),
        arguments: ["/v1/a/b/memory.limit_in_bytes", "/v1/a/memory.limit_in_bytes", "/v2/a/memory.max"]
    )
    func container(file: String) {
        let files = [file: "\(400 << 20)\n", "/v2/a/b/memory.max": "max\n"]
        let lines = warnings(residentMiB: [299, 300, 290, 390], files: files)
        #expect(lines.count == 1 && lines[0].contains("300 MiB of the 400 MiB of memory that its container has"))
        #expect(lines.allSatisfy { $0.contains("set --memory") })
        #expect(warnings(residentMiB: [390], limit: 400, files: files) == [])
        #expect(warnings(residentMiB: [390], limit: 401, files: files).count == 1)
    }

    @Test("without a container's limit, the machine's memory counts", .proves("size-3"))
    func machine() {
        let files = ["/v1/memory.limit_in_bytes": "9223372036854771712\n"]
        let lines = warnings(residentMiB: [767, 768], files: files)
        #expect(lines.count == 1 && lines[0].contains("768 MiB of the 1 GiB of memory that its machine has"))
    }
}
