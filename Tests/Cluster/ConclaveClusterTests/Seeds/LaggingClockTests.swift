import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

/// One of three clocks is a day off, and another server is cut off for a while. No seeded run has a lagging clock.
@Suite(.admitted(.computing)) struct LaggingClockTests {
    private struct Counter: DurableBehavior {
        static let kind = "counter"

        enum Message: Codable {
            case addInAnHour(Reply<Done>)
            /// Stores no state, so this key's request ids expire.
            case addTo(String, Reply<Done>)
            case add
            case read(Reply<Int>)
        }

        var count = 0

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
            switch consume message {
            case .addInAnHour(let reply):
                try turn.startTimer("add", after: .seconds(3_600), send: .add)
                reply()
            case .addTo(let key, let reply):
                try turn.send(.add, to: Self.self, key: key)
                reply()
            case .add: count += 1
            case .read(let reply): reply(count)
            }
        }
    }

    private typealias Counters = ActorRef<KeyedMessage<String, Counter.Message>>

    /// Makes the call during the cut and again 10 s after it. Returns the count of the key "a".
    private func count(shiftSeconds: Int, _ call: @escaping @Sendable (Counters) async throws -> Void) throws -> Int {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { try $0.host(Counter.self) }
        servers.setClockShift(of: NodeID(3), seconds: shiftSeconds)
        try simulation.advance(by: .seconds(3))
        servers.partition([NodeID(2)])
        try simulation.advance(by: .seconds(10))
        let counters = try #require(servers.program(on: NodeID(1)))
        return try simulation.run {
            try await call(counters)
            servers.heal()
            await simulation.sleep(for: .seconds(10))
            // A commit lets the log see the right time.
            _ = try await counters.ask("b") { .addInAnHour($0) }
            try await call(counters)
            await simulation.sleep(for: .seconds(1))
            return try await counters.ask("a") { .read($0) }
        }
    }

    @Test("a timer that starts under a bare majority with a wrong clock waits", arguments: [86_400, -86_400])
    func timer(shiftSeconds: Int) throws {
        let count = try count(shiftSeconds: shiftSeconds) { _ = try await $0.ask("a") { .addInAnHour($0) } }
        #expect(count == 0)
    }

    @Test("a request id from a bare majority with a wrong clock is kept", arguments: [86_400, -86_400])
    func requestID(shiftSeconds: Int) throws {
        let count = try count(shiftSeconds: shiftSeconds) {
            _ = try await $0.ask("till", requestID: "1") { .addTo("a", $0) }
        }
        #expect(count == 1)
    }
}
