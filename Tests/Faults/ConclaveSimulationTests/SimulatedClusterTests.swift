import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@Suite(.admitted(.computing)) struct SimulatedClusterTests {
    private struct Counter: StateMachine {
        var count = 0
        mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
            count += 1
            return count
        }
        func answer(_ query: Void) -> Int { count }
        static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }
        static func decode(response: [UInt8]) throws -> Int { Int(String(decoding: response, as: UTF8.self)) ?? 0 }
        func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {}
        mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {}
    }

    @Test("a query that a node refuses fails with the node's reason")
    func refusedQuery() throws {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedCluster(simulation, nodes: 3, machine: { _ in Counter() }) { $0.pendingReads = 0 }
        let node = cluster.nodes[0]
        let reason = try simulation.run {
            _ = try await cluster.submit([1], to: node)
            // The client repeats the query until its timeout, and the node refuses each attempt.
            return await Self.failure { try await cluster.query((), at: node) }
        }
        #expect(reason == .overloaded)
    }

    private static func failure(_ body: () async throws -> Int) async -> NotDone.Reason? {
        do {
            _ = try await body()
            return nil
        } catch {
            return (error as? NotDone)?.reason
        }
    }
}
