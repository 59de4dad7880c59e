import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster

private struct Profile: DurableBehavior, Sendable {
    static let kind = "profile"

    enum Question: Codable { case rights(Reply<Set<Int>>), id(Reply<UUID>), deck(Reply<[Int]>) }
    enum Message: Codable { case read(Question), ask(Question), remind(Reply<UUID>) }

    var id = UUID(), rights = Set(0..<20), deck = Array(0..<20).shuffled()

    func receiveReadOnly(_ message: Message) -> Bool {
        guard case .read(let question) = message else { return false }
        answer(question)
        return true
    }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .read(let question), .ask(let question): answer(question)
        case .remind(let reply):
            try turn.send(Journal.Message(steps: []), to: Journal.self, key: "a")
            reply(id)
        }
    }

    private func answer(_ question: Question) {
        switch question {
        case .rights(let reply): reply(rights)
        case .id(let reply): reply(id)
        case .deck(let reply): reply(deck)
        }
    }
}

@Suite(.admitted(.computing)) struct LookupTests {
    @Test(
        "a read creates no key, and shows no default that varies",
        .proves("durable-15"),
        arguments: [1, 3],
        [true, false]
    )
    func reads(servers: Int, isReadOnly: Bool) throws {
        let world = try DurableWorld(servers: servers)
        world.simulation.allowFailures { _, error in "\(error)".contains("a default that varies") }
        let cluster = try world.cluster(world.running[0])
        let profiles = try cluster.host(Profile.self)
        func ask<Value: Sendable>(_ question: @escaping @Sendable (Reply<Value>) -> Profile.Question) throws -> Value {
            try world.simulation.run {
                try await profiles.ask("a") { isReadOnly ? .read(question($0)) : .ask(question($0)) }
            }
        }
        #expect(try ask { .rights($0) }.count == 20)
        let error = #expect(throws: ClusterError.self) { try ask { .id($0) } }
        #expect(error?.reason == .invalid && error?.description.contains("'deck', 'id'") == true)
        #expect(clusterFailure { try ask { .deck($0) } } == .invalid)
        #expect(try world.directory { try await $0.keys(of: Profile.kind).count } == 0)

        // A turn with an effect is no read.
        let id = try world.simulation.run { try await profiles.ask("a") { .remind($0) } }
        #expect(try ask { .id($0) } == id)
        #expect(try world.simulation.run { try await cluster.state(of: Profile.self, key: "a").id } == id)
    }

    @Test("host refuses a type with a property that has no key, and keeps the kind free", .proves("types-20"))
    func host() throws {
        struct Board: DurableBehavior {
            static let kind = "profile"
            enum CodingKeys: CodingKey { case posts }
            let pattern = /a+/
            var posts = 0

            func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
        }
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(world.running[0])
        let error = #expect(throws: ClusterError.self) { try cluster.host(Board.self) }
        #expect(error?.reason == .invalid && error?.description.contains("Board.pattern") == true)
        try cluster.host(Profile.self)
    }

    @Test("the log names once a field that its own decoder changes", .proves("types-8"))
    func unstable() throws {
        struct Shout: DurableBehavior {
            static let kind = "shout"
            struct Message: Codable { let text: String, reply: Reply<Done> }
            var text = ""

            init() {}
            init(from decoder: any Decoder) throws {
                text = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .text).lowercased()
            }

            mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
                text = message.text
                message.reply()
            }
        }
        let world = try DurableWorld(servers: 1)
        let shouts = try world.cluster(world.running[0]).host(Shout.self)
        for text in ["A", "B"] {
            _ = try world.simulation.run { try await shouts.ask(text) { .init(text: text, reply: $0) } }
        }
        #expect(world.ledger.now.lines.count { $0.contains("init(from:) reads as others: 'text'") } == 1)
    }
}
