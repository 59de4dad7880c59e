import Conclave
import ConclaveRaft
import ConclaveTestSupport
import Dispatch
import RaftCore
import RaftTestSupport
import Testing

@Suite("Busy workers", .admitted(.alone), .timeLimit(.minutes(1))) struct BusyWorkerTests {
    /// Keeps its worker until the test ends.
    private struct Hog: Behavior {
        let release: DispatchSemaphore

        func receive(_ reply: consuming Reply<Void>, _ context: borrowing Context<Reply<Void>>) {
            reply()
            _ = release.wait(timeout: .now() + 60)
        }
    }

    @Test("nodes elect a leader, commit and read over TCP while no worker is free")
    func noFreeWorker() async throws {
        let ids = (1...3 as ClosedRange<UInt64>).map { NodeID($0) }
        let ports = try ids.map { _ in try RaftPort() }
        let peers = Dictionary(uniqueKeysWithValues: zip(ids, ports.map(\.number)))
        let systems = ids.map { ActorSystem("\($0)", workers: 1, watchdog: nil) }
        let release = DispatchSemaphore(value: 0)
        for system in systems { try await system.spawn { Hog(release: release) }.ask(timeout: .seconds(60)) { $0 } }

        let nodes = try ids.indices.map { place in
            var options = RaftNodeOptions(cluster: "busy", id: ids[place], members: Set(ids))
            options.heartbeat = .milliseconds(200)
            let transport = RaftTransport.tcp(ports[place], peers: peers)
            return try RaftNode(
                options,
                machine: CountingMachine(),
                storage: .memory(),
                transport: transport,
                in: systems[place]
            )
        }
        let clientSystem = ActorSystem("client", workers: 1)
        let client = try RaftClient(nodes, in: clientSystem)
        for count in 1...5 { #expect(try await client.submit([1], timeout: .seconds(30)) == count) }
        #expect(try await client.query(1, timeout: .seconds(30)) == 5)

        for _ in systems { release.signal() }
        for system in [clientSystem] + systems { await system.shutdown() }
    }
}
