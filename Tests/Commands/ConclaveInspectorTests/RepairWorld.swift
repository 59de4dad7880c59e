import ConclaveSimulation
import Foundation
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveInspector

struct Till: DurableBehavior, Sendable, Equatable {
    static let kind = "till"
    enum Message: Codable {
        case add(Int, Reply<Int>)
        case stamp(amount: Decimal)
        case refuse(Reply<Done>, inReply: Bool)
        case remind
        case remindLater
        /// Changes only a till that is new.
        case openAndBill
        case bill(cents: Int)
        case billed(JobOutcome<Int>)
    }
    struct Refusal: Error {}

    var total = 0
    var serial = UInt64.max
    var amount = Decimal(0)
    var at: Date?
    var tags: Set<String> = ["a", "b", "c"]
    var bills: [JobOutcome<Int>] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .add(let number, let reply):
            total += number
            reply(total)
        case .stamp(let amount):
            self.amount = amount
            at = turn.now.addingTimeInterval(0.000_123)
        case .refuse(let reply, let inReply):
            guard inReply else { throw Refusal() }
            reply(throwing: Refusal())
        case .remind: try turn.startTimer("remind", every: .seconds(1), send: .stamp(amount: 1))
        case .remindLater: try turn.startTimer("later", every: .seconds(3600), send: .stamp(amount: 1))
        case .openAndBill:
            total = max(total, 1)
            try turn.start(OldBill(cents: 1))
        case .bill(let cents): try turn.start(OldBill(cents: cents))
        case .billed(let outcome): bills.append(outcome)
        }
    }
}

/// An older build of `Till`.
struct OldTill: DurableBehavior {
    static let kind = "till"
    static let removedFields: Set<String> = ["note"]
    var total = 0

    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

/// The servers run `Bill`, which cannot read it.
struct OldBill: DurableJob {
    static let kind = "bill"
    let cents: Int
    func message(for outcome: JobOutcome<Int>) -> Till.Message { .billed(outcome) }
}

struct Bill: DurableJob {
    static let kind = "bill"
    let euros: Int
    func message(for outcome: JobOutcome<Int>) -> Till.Message { .billed(outcome) }
}

/// Three simulated servers with tills and inspectors. Server 3 has the older type, and hosts nothing.
struct RepairWorld {
    final class Notes: Sendable {
        let lines = Mutex<[String]>([])
        /// Whether servers that start from now on have neither tills nor bills.
        let isRetired = Atomic(false)
    }

    let simulation: Simulation
    let notes = Notes()
    let servers: SimulatedActorCluster<InspectedProgram>

    init(seed: UInt64 = 2) throws {
        simulation = Simulation(seed: seed)
        servers = try SimulatedActorCluster(simulation, servers: 3) { [notes] cluster in
            cluster.system.onLog { line in notes.lines.withLock { $0.append(line.text) } }
            if notes.isRetired.load(ordering: .relaxed) { return try .start(in: cluster.system, cluster: cluster) }
            if cluster.id == NodeID(3) {
                _ = try cluster.reference(to: OldTill.self)
            } else {
                _ = try cluster.host(Till.self)
                try cluster.run(Bill.self) { job, _ in job.euros }
            }
            return try .start(in: cluster.system, cluster: cluster)
        }
        try simulation.advance(by: .seconds(3))
    }

    func cluster(_ server: UInt64 = 1) throws -> ActorCluster { try #require(servers.cluster(on: NodeID(server))) }

    func viewer(_ server: UInt64 = 1) throws -> Viewer {
        Viewer(simulation: simulation, program: try #require(servers.program(on: NodeID(server))))
    }

    @discardableResult
    func repair<Value: Sendable>(
        on server: UInt64 = 1,
        _ body: @escaping @Sendable (DurableRepairs) async throws -> Value
    ) throws -> Value {
        let repairs = try cluster(server).durableRepairs
        return try simulation.run { try await body(repairs) }
    }

    /// The reason and the text of the error.
    func refusal(on server: UInt64 = 1, _ body: @escaping @Sendable (DurableRepairs) async throws -> some Sendable)
        throws -> String
    {
        try repair(on: server) { repairs in
            do { return "no error, but \(try await body(repairs))" } catch let error as ClusterError {
                return "\(error.reason): \(error)"
            }
        }
    }

    @discardableResult
    func add(_ number: Int, to key: String = "a", on server: UInt64 = 1) throws -> Int {
        let tills = try cluster(server).host(Till.self)
        return try simulation.run { try await tills.ask(key, timeout: .seconds(30)) { .add(number, $0) } }
    }

    func send(_ message: Till.Message, to key: String = "a") throws {
        try cluster().host(Till.self).send(message, to: key)
        try simulation.advance(by: .milliseconds(500))
    }

    /// Nil if the key has no state.
    func till(_ key: String = "a") throws -> Till? {
        let directory = try cluster(2).durableActors
        let actor = try ActorKey(kind: "till", key: key)
        let stored = try simulation.run { try await directory.read(.seconds(10)) { $0.state(of: actor) } }
        return try stored.map { try OpenedState<Till>($0, of: actor).value }
    }

    /// The tills of these keys, which must all have states.
    func tills(_ keys: [String]) throws -> [Till?] { try keys.map { try servers.state(of: Till.self, key: $0) } }

    func hasLogged(_ parts: String...) -> Bool {
        notes.lines.withLock { $0.contains { line in parts.allSatisfy { line.contains($0) } } }
    }

    func export(on server: UInt64 = 1) throws -> [String] {
        try repair(on: server) { repairs in
            var lines: [String] = []
            try await repairs.exportStates(of: "till") { lines.append($0) }
            return lines
        }
    }

    /// Restarts all servers with a build that has neither tills nor bills.
    func retire() throws {
        notes.isRetired.store(true, ordering: .relaxed)
        for server in servers.servers {
            servers.kill(server)
            try servers.restart(server)
        }
        try simulation.advance(by: .seconds(12))
    }

    static func line(_ key: some CustomStringConvertible, total: Int = 1) -> String {
        #"{"key":"\#(key)","state":{"total":\#(total),"serial":1,"amount":0,"tags":[],"bills":[]}}"#
    }
}
