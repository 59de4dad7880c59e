import Conclave
import ConclaveSimulation
import Synchronization
import Testing

@testable import ConclaveCluster

/// A simulated cluster with one slow receiver, and a reference to it on the sender's server.
struct SendWorld: Sendable {
    enum Reference: CaseIterable {
        case local, keyed, remote, singleton, remoteSingleton, durable
    }

    struct Row: Codable, Sendable {
        let number: Int
        var padding = ""
        var reply: Reply<Done>?
    }

    final class Ledger: Sendable {
        let handled = Mutex<[Int]>([])
        let deadLetters = Mutex(0)
    }

    private struct Importer: AsyncBehavior {
        let ledger: Ledger
        let pace: Duration

        func receive(_ row: consuming Row, _ context: borrowing Context<Row>) async throws {
            let row = row
            ledger.handled.withLock { $0.append(row.number) }
            row.reply?(Done())
            try await context.sleep(for: pace)
        }
    }

    private struct Table: DurableBehavior {
        static let kind = "table"
        var numbers: [Int] = []

        mutating func receive(_ row: consuming Row, _ turn: inout Turn<Self>) {
            numbers.append(row.number)
            row.reply?(Done())
        }
    }

    static let limitBytes = 64 << 10

    let simulation = Simulation(seed: 1)
    let servers: SimulatedActorCluster<Void>
    let sender: ActorCluster
    let receiver: ActorCluster
    let target: ActorRef<Row>
    private let ledger = Ledger()

    /// - Parameter pace: the time for each message, unless the receiver is durable.
    init(
        _ reference: Reference,
        pace: Duration = .milliseconds(200),
        mailbox: Mailbox = .bounded(2, overflow: .suspendSender)
    ) throws {
        let isLocal = [.local, .keyed, .singleton].contains(reference)
        servers = try SimulatedActorCluster(simulation, servers: isLocal ? 1 : 3, options: Self.limit) {
            [ledger] cluster in
            cluster.system.onEvent { event in
                guard case .deadLetter(let letter) = event else { return }
                // A server no longer knows the type of an actor that has ended.
                let isLate = reference == .remote && letter.messageType == Any.self
                guard isLate || "\(letter.messageType)".contains("Row") else { return }
                ledger.deadLetters.withLock { $0 += 1 }
            }
        }
        let receiver = try #require(servers.cluster(on: NodeID(1)))
        let sender = try #require(servers.cluster(on: NodeID(isLocal ? 1 : 2)))
        self.receiver = receiver
        self.sender = sender
        try simulation.advance(by: .seconds(2))
        let options = SpawnOptions(mailbox: mailbox)
        let make: @Sendable () -> Importer = { [ledger] in Importer(ledger: ledger, pace: pace) }
        switch reference {
        case .local: target = try receiver.system.spawn(options: options, make)
        case .keyed:
            let keyed = try receiver.system.spawn {
                KeyedActors(idleTime: .seconds(600), options: options) { (_: String) in make() }
            }
            target = keyed.mapping { .to("a", $0) }
        case .remote:
            let actor = try receiver.system.spawn(options: options, make)
            target = try simulation.run {
                try await receiver.register(actor, as: "importer")
                return try await sender.find("importer", of: Row.self)
            }
        case .singleton, .remoteSingleton:
            _ = try receiver.singleton("importer", options: options) { _ in make() }
            target = try sender.singleton("importer", of: Row.self)
        case .durable:
            try receiver.host(Table.self)
            target = try sender.reference(to: Table.self).mapping { .to("a", $0) }
        }
        try simulation.advance(by: .milliseconds(500))
        if reference == .durable {
            for server in servers.servers { servers.machine(of: server).slowDisk(by: .milliseconds(50)) }
        }
    }

    private static func limit(_ options: inout ActorClusterOptions) {
        options.messageLimitBytes = limitBytes
        options.durable.routerLimit = 2
    }

    var deadLetters: Int { ledger.deadLetters.withLock { $0 } }

    func handled() throws -> [Int] {
        let stored = try servers.state(of: Table.self, key: "a")?.numbers ?? []
        return stored + ledger.handled.withLock { $0 }
    }
}
