// The examples of doc comments that no page has. They are only compiled. `Scripts/rules/examples` compares them.

import ConclaveCluster
import Foundation

private enum CommentSnippets {
    struct Order: DurableBehavior {
        static let kind = "order"
        enum Message: Codable { case remind, total(Reply<Int>), charged(JobOutcome<String>) }
        var cents = 0
        var receipt: String?
        var runningCharge: JobID?

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
            guard case .charged(let outcome) = message else { return }

            switch outcome {
            case .done(let value): receipt = value
            default: try turn.log("the card may or may not be charged: \(outcome)", level: .error)
            }

            if let runningCharge { try turn.cancel(runningCharge) }

            try turn.send("order \(turn.key) is paid", toName: "dashboard")

            try turn.send("order \(turn.key) is paid", toGroup: "dashboards")

            try turn.send(cents, toSingleton: "billing")

            try turn.startTimer("reminder", every: .seconds(86_400), send: .remind)

            try turn.cancelTimer("reminder")
        }

        func receiveReadOnly(_ message: Message) -> Bool {
            guard case .total(let reply) = message else { return false }
            reply(cents)
            return true
        }
    }

    struct Charge: DurableJob {
        static let kind = "charge"
        let cents: Int
        func message(for outcome: JobOutcome<String>) -> Order.Message { .charged(outcome) }
    }

    struct Library: DurableAgentState {
        static let kind = "library"
        static let functions: [any AgentFunction<Library>.Type] = [Lend.self]
        var readers: [String: String] = [:]
    }

    struct Lend: AgentFunction {
        static let name = "lend"
        let book: String, reader: String
        func callAsFunction(_ library: inout Library) -> Bool { true }
    }

    struct Move: CompactCodable {
        var x: Int
        var note: String?

        func write(to writer: inout CompactWriter) throws {
            try writer.write(x)
            try writer.write(note)
        }

        init(reading reader: inout CompactReader) throws {
            x = try reader.read()
            note = reader.isAtEnd ? nil : try reader.read()
        }
    }

    struct TurnTimes: DurableInstrument {
        let record: @Sendable (_ kind: String, Duration) -> Void

        func turn(_ work: DurableWork, _ body: () throws -> Void) throws {
            record(work.kind, try ContinuousClock().measure(body))
        }
    }

    struct AttemptTimes: DurableInstrument {
        let record: @Sendable (_ kind: String, Duration) -> Void

        func attempt(_ work: DurableWork, _ body: () async throws -> Void) async throws {
            let start = ContinuousClock.now
            defer { record(work.kind, start.duration(to: .now)) }
            try await body()
        }
    }

    static func traces(_ work: DurableWork) {
        let headers = TraceHeaders(work.trace)
        print(headers["traceparent"] ?? "not traced")
    }

    static func alone() {
        var options = ActorClusterOptions(directory: "shop-data")
        options.name = "shop"
    }

    static func joining(_ secret: Secret, _ system: ActorSystem) async throws {
        let id = NodeID(4)
        let options = ActorClusterOptions(joiningAs: id, address: "shop-4:7101", secret: secret, directory: "data")

        let cluster = try await ActorCluster(options, in: system)
        let orders = try cluster.host(Order.self)
        print(try await orders.ask("17") { .total($0) })
    }

    static func harnessed(_ system: ActorSystem) async throws {
        guard let server = try HarnessEnvironment.current() else { return print("run this in a ProcessCluster") }
        let cluster = try await ActorCluster(ActorClusterOptions(server), in: system)

        await cluster.stop()
        await system.shutdown()
    }

    static func operating(_ cluster: ActorCluster) async throws {
        try await cluster.saveBackup(to: "shop.backup")

        let billing = try cluster.singleton("billing", of: Int.self)
        billing.send(500)

        try await cluster.remove(NodeID(3))

        for member in cluster.status.members { print(member.id, member.isConnected) }

        if case .failed(let error) = try await cluster.terminated() { throw error }
    }

    static func errors(_ orders: DurableRef<Order>) async throws {
        do {
            print(try await orders.ask("17") { .total($0) })
        } catch let error as RemoteError {
            print("the handler threw \(error.typeName): \(error.text)")
        } catch let error as ClusterError where error.reason == .outcomeUnknown {
            print("the message may have taken effect")
        }

        func confirm(_ reply: Reply<Done>) { reply() }
    }

    static func jobs(_ cluster: ActorCluster, _ charge: @escaping @Sendable (Int, String) async throws -> String) throws
    {
        let options = JobOptions(rate: JobRate(10, per: .seconds(1)))
        try cluster.run(Charge.self, options: options) { job, attempt in try await charge(job.cents, attempt.key) }
    }

    static func reads(_ cluster: ActorCluster, _ byCustomer: DurableIndex<Order>) async throws {
        if try await cluster.storedState(of: Order.self, key: "17") == nil { print("no such order") }

        print("ann has \(try await byCustomer.count("ann")) orders")
    }

    protocol Database {
        func position() throws -> String?
        func transaction(_ body: () throws -> Void) throws
        func save(_ key: String, _ order: Order?) throws
        func save(position: String) throws
    }

    static func changes(_ cluster: ActorCluster, _ database: some Database) async throws {
        for try await page in cluster.changes(of: Order.self, after: try database.position()) {
            try database.transaction {
                for change in page.changes { try database.save(change.key, change.state) }
                try database.save(position: page.end)
            }
        }
    }

    static func agents(_ cluster: ActorCluster) async throws {
        let library = try cluster.reference(toAgent: Library.self, key: "city")

        if try await library.call(Lend(book: "Emma", reader: "Ann")) { print("lent") }

        library.cast(Lend(book: "Emma", reader: "Ann"))

        let state = try await library.wait { $0.readers["Emma"] != nil }
        print(state.readers)
    }

    static func casts(_ local: Agent<Library>, _ remote: ActorRef<AgentCall<Library>>) {
        local.cast(Lend(book: "Emma", reader: "Ann"))

        remote.cast(Lend(book: "Emma", reader: "Ann"))
    }

    static func repairs(_ cluster: ActorCluster, _ job: JobID) async throws {
        let directory = cluster.durableActors
        for message in try await directory.setAsideMessages() where message.kind == "session" {
            try await directory.discard(message)
        }

        let exists = try await cluster.durableActors.retryJob(job.key, of: Charge.kind)
        if !exists { print("the job has ended already") }

        let repairs = cluster.durableRepairs
        let order = try await repairs.state("17", of: "order")
        let json = order.json.replacing("lmap", with: "lamp")
        try await repairs.replaceState("17", of: "order", with: json, revision: order.revision, requestID: "ticket-81")

        try await repairs.send(#"{"pay":{"_0":5,"to":"bob"}}"#, to: "ann", of: "account", requestID: "ticket-82")

        try await cluster.durableRepairs.delete("17", of: "order", requestID: "ticket-83")

        var last: UInt64 = 0
        while case let page = try await repairs.messages("all", of: "audit", after: last), !page.isEmpty {
            for message in page { print(message.json) }
            last = page[page.count - 1].id
        }
        try await repairs.dropMessages("all", of: "audit", through: last, requestID: "ticket-84")
    }
}
