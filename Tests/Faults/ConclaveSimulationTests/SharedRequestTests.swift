import Conclave
import ConclaveActorSimulation
import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

@testable import ConclaveKeyValue
@testable import ConclaveSimulation
@testable import ConclaveSimulator

/// One server whose clients send at the same instant, so that its shard has them in one turn.
private final class Store {
    private final class Started: Sendable {
        let service = Mutex<KeyValueService?>(nil)
    }

    private let simulation: Simulation
    private let server: SimulatedServer<KeyValueMachine>
    private let service: KeyValueService
    /// Added to the store's clock. Timers do not see it.
    let shift: Shift
    private var streams: [SimulatedStream] = []
    private var clients: [StoreConnection] = []

    final class Shift: Sendable {
        let microseconds = Atomic<Int64>(0)
    }

    init(clients count: Int) throws {
        var configuration = Simulation.Configuration()
        configuration.messagesPerBatch = 1024
        configuration.earlyAlarmsPerMille = 0
        let simulation = Simulation(seed: 1, configuration)
        let shift = Shift()
        let started = Started()
        let time: AgreedClock.Reading = {
            Int64(simulation.world.now / 1000) + shift.microseconds.load(ordering: .relaxed)
        }
        let sharedState = SharedStoreState(clock: AgreedClock(timeOfDay: time, monotonic: time))
        server = try SimulatedServer(
            NodeID(1),
            incarnation: 1,
            founders: Configuration(voters: [NodeID(1)]),
            at: ClusterSite(simulation, linkTimeout: .seconds(3)),
            on: "server",
            configure: { $0.isNewCluster = true },
            makeMachine: { KeyValueMachine(sharedState: sharedState) },
            onStart: { node, system in
                let server = node.server
                let information = ServerInformation(
                    of: server,
                    store: sharedState,
                    clientPort: 0,
                    conclaveVersion: "",
                    clusterID: "",
                    incarnation: 1
                )
                let service = KeyValueService(server, information: information)
                try service.start(in: system)
                started.service.withLock { $0 = service }
            }
        )
        self.simulation = simulation
        self.shift = shift
        service = try #require(started.service.withLock { $0 })
        for _ in 0..<count { connect() }
        try simulation.advance(by: .seconds(1))
    }

    var entryCount: Int { service.server.status.current.appliedIndex - .zero }

    func connect() {
        let stream = SimulatedStream(simulation.world, number: UInt64(streams.count), capacityBytes: 4 << 20)
        #expect(service.serve(stream))
        streams.append(stream)
        clients.append(StoreConnection(stream, simulation, SimulationRandom(seed: 0)))
    }

    /// Client N sends the lines at index N.
    func send(_ pipelines: [[String]]) {
        for (stream, lines) in zip(streams, pipelines) { stream.write(Bytes(text: lines.map { $0 + "\r\n" }.joined())) }
    }

    /// Returns the replies of each client.
    @discardableResult
    func ask(_ pipelines: [[String]]) throws -> [[String]] {
        send(pipelines)
        return try simulation.run { [clients] in
            var all: [[String]] = []
            for (var client, lines) in zip(clients, pipelines) {
                var replies: [String] = []
                for _ in lines { replies.append(await client.receive()?.brief ?? "no reply") }
                all.append(replies)
            }
            return all
        }
    }

    /// Closes a connection from the server's side, before any entry in progress is durable.
    func disconnect(id: UInt64) throws {
        server.machine?.hangDisk(for: .milliseconds(50))
        try simulation.settle()
        service.disconnect(id)
        try simulation.settle()
    }
}

@Suite("Clients that share a request", .admitted(.computing)) struct SharedRequestTests {
    @Test("the writes of many clients become one entry, and each gets its own replies")
    func writes() throws {
        let store = try Store(clients: 20)
        let before = store.entryCount
        let pipelines = (1...20).map { client in [String](repeating: "INCRBY k\(client) \(client)", count: client % 3) }
        let expected = (1...20).map { client in (0..<client % 3).map { "\(($0 + 1) * client)" } }
        #expect(try store.ask(pipelines) == expected)
        #expect(store.entryCount == before + 1)
    }

    @Test("all clients are served if there are more than one turn takes")
    func crowd() throws {
        let store = try Store(clients: 200)
        let before = store.entryCount
        let replies = try store.ask((1...200).map { _ in ["INCR k"] })
        let expected = (1...200).map { ["\($0)"] }
        #expect(replies == expected)
        #expect(store.entryCount == before + 2)
    }

    @Test("deletions and costly, mixed or large groups are not joined with small writes")
    func apart() throws {
        let store = try Store(clients: 7)
        let before = store.entryCount
        let large = "SET f " + String(repeating: "x", count: 20_000)
        let pipelines = [
            ["SET a 1"], ["DEL b"], ["GETSET c 1"], ["SET d 1", "DEL d"], [large], ["DEL g"], ["SET h 1"],
        ]
        let expected = [["OK"], ["0"], ["nil"], ["OK", "1"], ["OK"], ["0"], ["OK"]]
        #expect(try store.ask(pipelines) == expected)
        #expect(store.entryCount == before + 5)
    }

    @Test("a client's reads and writes keep their order among those of others", .proves("store-2"))
    func order() throws {
        let store = try Store(clients: 4)
        let pipelines = (1...4).map { ["GET k\($0)", "SET k\($0) \($0)", "GET k\($0)", "DEL k\($0)", "GET k\($0)"] }
        let expected = (1...4).map { ["nil", "OK", "'\($0)'", "1", "nil"] }
        #expect(try store.ask(pipelines) == expected)
    }

    @Test("reads after an overdue key in a shared query are still answered")
    func overdue() throws {
        let store = try Store(clients: 4)
        try store.ask([["SET a 1", "SET b 2", "SET old 3 PX 100000"]])
        store.shift.microseconds.store(200_000_000, ordering: .relaxed)
        let replies = try store.ask([["GET a"], ["GET b", "GET old", "GET a"], ["GET b"], ["GET a", "GET b"]])
        let expected = [["'1'"], ["'2'", "nil", "'1'"], ["'2'"], ["'1'", "'2'"]]
        #expect(replies == expected)
    }

    @Test("a long pipeline with muted replies lets others go first, and loses no command")
    func muted() throws {
        let store = try Store(clients: 2)
        store.send([["CLIENT REPLY OFF"] + [String](repeating: "PING", count: 1500) + ["INCR k"], ["INCR k"]])
        let replies = try store.ask([["CLIENT REPLY ON", "GET k"], [""]])
        #expect(replies == [["OK", "'2'"], ["1"]])
    }

    @Test("the reply for a closed connection reaches no other client")
    func closed() throws {
        let store = try Store(clients: 2)
        store.send([["INCRBY a 1"], ["INCRBY b 2"]])
        try store.disconnect(id: 1)
        store.connect()
        // An empty line is no command, so the second client reads the reply to its earlier one.
        let replies = try store.ask([[], [""], ["INCRBY c 3"]])
        #expect(replies == [[], ["2"], ["3"]])
    }
}
