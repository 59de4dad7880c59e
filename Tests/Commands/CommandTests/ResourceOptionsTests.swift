import ConclaveKeyValue
import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram
@testable import ConclaveRaft
@testable import ConclaveStoreNode

@Suite("What a server may use", .admitted(.realTime))
struct ResourceOptionsTests {
    private static let options = "--memory 400mb --snapshot-bytes 16MB --snapshot-entries 5000 --max-clients 50"

    private func resources(_ arguments: String) throws -> ResourceOptions? {
        switch try CommandLineRequest(arguments: arguments.split(separator: " ").map(String.init)) {
        case .cluster(let options): options.resources
        case .node(let options): options.resources
        default: nil
        }
    }

    @Test("the cluster passes its options to each server")
    func passedOn() throws {
        let resources = try #require(try resources("cluster \(Self.options)"))
        #expect(resources.memoryBytes == 400 << 20)
        #expect(resources.snapshotBytes == 16 << 20)
        #expect(resources.snapshotEntries == 5_000)
        #expect(resources.clients.maximumClients == 50)
        let plan = ClusterPlan(ClusterOptions(resources: resources), clusterID: .unnamed)
        let arguments = plan.arguments(for: plan.servers[1]).joined(separator: " ")
        #expect(try self.resources(arguments) == resources)
        #expect(ResourceOptions().arguments.isEmpty)
    }

    @Test("only a flag fixes the interval between snapshots, also with the default's value")
    func snapshotInterval() throws {
        for isSet in [false, true] {
            let flags = isSet ? "--snapshot-bytes 128mb --snapshot-entries 500000" : ""
            let resources = try #require(try resources("cluster \(flags)"))
            let plan = ClusterPlan(ClusterOptions(resources: resources), clusterID: .unnamed)
            guard case .node(let node) = try CommandLineRequest(arguments: plan.arguments(for: plan.servers[0])) else {
                throw UsageError(message: "not a server", subcommand: .node)
            }
            let policy = node.raftOptions(cluster: .unnamed).consensus.snapshotPolicy
            #expect(policy.logBytes == (isSet ? 128 << 20 : nil))
            #expect(policy.entries == (isSet ? 500_000 : nil))
        }
    }

    @Test("a server waits for its leader, and answers before redis-py resends after 5 s")
    func requestTimeout() throws {
        for (option, expected) in [("", Duration.milliseconds(2500)), ("--request-timeout 900", .milliseconds(900))] {
            let resources = try #require(try resources("cluster \(option)"))
            let plan = ClusterPlan(ClusterOptions(resources: resources), clusterID: .unnamed)
            guard case .node(let node) = try CommandLineRequest(arguments: plan.arguments(for: plan.servers[0])) else {
                throw UsageError(message: "not a server", subcommand: .node)
            }
            let options = node.raftOptions(cluster: .unnamed).consensus
            #expect(options.requestTimeout == expected)
            #expect(options.waitsForLeader)
        }
    }

    @Test(
        "an invalid or missing value is refused, and the error has the range",
        arguments: [
            ("--memory 63mb", "--memory: '63mb' is out of range; use one from 64mb to 1024tb"),
            ("--memory much", "--memory: 'much' is not a size, such as 400mb; use one from 64mb to 1024tb"),
            ("--memory 99999999999gb", "is not a size"), ("--memory -1", "is not a size"),
            ("--snapshot-bytes 0", "--snapshot-bytes: '0' is out of range; use one from 1mb to 1tb"),
            ("--snapshot-entries 1", "use one from 1000 to 1000000000"),
            ("--request-timeout 0", "use one from 100 to 3600000"),
            ("--max-clients 0", "use one from 1 to 1000000"),
        ]
    )
    func refused(arguments: String, message: String) throws {
        let error = #expect(throws: UsageError.self) { try resources("cluster \(arguments)") }
        #expect(error?.message.contains(message) == true, "\(error?.message ?? "")")
    }

    @Test("the limit of open files is raised for clients, with a reserve for the log")
    func openFiles() async {
        // In a process of its own, because other tests need descriptors.
        await #expect(processExitsWith: .success) {
            descriptorLimit = (soft: 250, hard: 1_000)
            let clients = try OpenFiles.makeSpace(forClients: 500)
            #expect(clients == 500)
            #expect(descriptorLimit.soft >= 500 + OpenFiles.reserved)
            #expect(try OpenFiles.makeSpace(forClients: 10_000) == 1_000 - OpenFiles.reserved)
            descriptorLimit = (soft: 100, hard: 100)
            let error = #expect(throws: CommandFailure.self) { try OpenFiles.makeSpace(forClients: 1) }
            #expect(error?.message.contains("ulimit -Hn") == true)
        }
    }

    @Test("sizes are parsed with and without a unit")
    func sizes() {
        let sizes = ["65536": 65_536, "1k": 1_024, "2KB": 2_048, "3m": 3 << 20, "4Gb": 4 << 30, "7b": 7]
        for (text, bytes) in sizes { #expect(parseSize(text) == bytes) }
        for text in ["", "mb", "1,5gb", "1.2.3mb", "1.5", "1 ms", "9999999999tb"] { #expect(parseSize(text) == nil) }
    }
}

@Suite("How much memory there is", .admitted(.realTime))
struct AvailableMemoryTests {
    @Test("servers share the memory of the machine or their container")
    func shares() {
        let machine = AvailableMemory(machineBytes: 16 << 30, limitBytes: nil)
        #expect(machine.share(ofServers: 3, isLimitShared: true) == 4 << 30)
        let container = AvailableMemory(machineBytes: 16 << 30, limitBytes: 1_200 << 20)
        #expect(container.share(ofServers: 3, isLimitShared: true) == 400 << 20)
        #expect(container.share(ofServers: 3, isLimitShared: false) == 1_200 << 20)
        let tiny = AvailableMemory(machineBytes: 16 << 30, limitBytes: 10 << 20)
        #expect(tiny.share(ofServers: 3, isLimitShared: true) == MemoryLimit.minimumBytes)
    }

    @Test("this machine has a valid memory size")
    func current() {
        #expect(AvailableMemory.current.machineBytes > 64 << 20)
    }
}
