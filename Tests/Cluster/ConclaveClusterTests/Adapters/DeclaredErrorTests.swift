import ConclaveDistributed
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveRemote

private let soldOut = ShopError.soldOut(item: 3)

distributed actor Kiosk {
    typealias ActorSystem = ClusterActorSystem

    distributed func sell() throws { throw soldOut }
}

@Suite(.admitted(.realTime)) struct DeclaredErrorTests {
    private enum Order: Codable, Sendable { case refuse(Reply<Int>), fail(Reply<Int>) }

    private struct Stall: Behavior {
        func receive(_ order: consuming Order, _ context: borrowing Context<Order>) throws {
            guard case .refuse(let reply) = order else { throw soldOut }
            reply(throwing: soldOut)
        }
    }

    private struct DurableStall: DurableBehavior {
        static let kind = "stall"

        mutating func receive(_ order: consuming Order, _ turn: inout Turn<Self>) throws {
            guard case .refuse(let reply) = order else { throw soldOut }
            reply(throwing: soldOut)
        }
    }

    private enum Purchase: Codable, Sendable { case buy(Reply<Int>), reserve }

    private struct EmptyStall: DurableBehavior {
        static let kind = "empty"

        mutating func receive(_ purchase: consuming Purchase, _ turn: inout Turn<Self>) throws { throw soldOut }
    }

    private struct Wordy: Error, Codable { let text: String }

    @Test("a declared error keeps its type in replies and exit reasons", .proves("remote-3"))
    func repliesAndExits() throws {
        let pair = try ServerPair(options: declareShopError)
        pair.simulation.allowFailures { path, error in path == "/Stall" && error is ShopError }
        try pair.simulation.run {
            for cluster in [pair.home, pair.away] {
                try await pair.home.register(try pair.home.system.spawn { Stall() }, as: "stall")
                let stall = try await cluster.find("stall", of: Order.self)
                async let end = stall.terminated()
                await #expect(throws: soldOut) { try await stall.ask { .refuse($0) } }
                let failure = await #expect(throws: AskError.self) { try await stall.ask { .fail($0) } }
                guard case .stopped(.failed(let first)) = failure, case .failed(let second) = try await end else {
                    Issue.record("the ask threw \(String(describing: failure))")
                    return
                }
                #expect([first as? ShopError, second as? ShopError] == [soldOut, soldOut])
            }
        }
    }

    @Test("durable and distributed actors throw a declared error with its type", .proves("remote-3"))
    func durableAndDistributed() throws {
        let pair = try ServerPair(options: declareShopError)
        let stalls = try [pair.home, pair.away].map { try $0.host(DurableStall.self) }
        try pair.simulation.advance(by: .seconds(1))
        try pair.simulation.run {
            // The second server repeats the request id, and gets the stored answer.
            for stall in stalls {
                await #expect(throws: soldOut) { try await stall.ask("a") { .fail($0) } }
                await #expect(throws: soldOut) { try await stall.ask("a", requestID: "1") { .refuse($0) } }
            }
            let kiosk = Kiosk(actorSystem: ClusterActorSystem(pair.home))
            let far = try Kiosk.resolve(id: kiosk.id, using: ClusterActorSystem(pair.away))
            await #expect(throws: soldOut) { try await far.sell() }
            withExtendedLifetime(kiosk) {}
        }
    }

    @Test("a declared error is a warning only if no caller gets it", arguments: [false, true])
    func logLevel(isHome: Bool) throws {
        let pair = try ServerPair(options: declareShopError)
        let log = AgentLog(pair.home.system)
        let near = try pair.home.host(EmptyStall.self)
        let far = try pair.away.reference(to: EmptyStall.self)
        let stalls = isHome ? near : far
        try pair.simulation.advance(by: .seconds(1))
        try pair.simulation.run {
            await #expect(throws: soldOut) { try await stalls.ask("a") { .buy($0) } }
            stalls.send(.reserve, to: "a")
        }
        try pair.simulation.advance(by: .seconds(1))
        #expect(log.levels(of: "has answered with an error") == [.debug])
        // The answer has not used up the kind's one warning.
        #expect(log.levels(of: "has failed a caller's message") == [.warning])
    }

    @Test("an error that cannot keep its type is a RemoteError", .proves("remote-3"))
    func fallbacks() {
        var sender = DeclaredErrors()
        var renamed = DeclaredErrors()
        var changed = DeclaredErrors()
        sender.add(ShopError.self, as: "shop")
        sender.add(Wordy.self, as: "wordy")
        renamed.add(ShopError.self, as: "store")
        changed.add(Wordy.self, as: "shop")
        for receiver in [DeclaredErrors(), renamed, changed] {
            let arrived = receiver.unpack(sender.pack(soldOut))
            #expect(arrived as? RemoteError == RemoteError(typeName: "ShopError", text: "\(soldOut)"))
            #expect(sender.unpack(receiver.pack(arrived)) as? ShopError == soldOut)
        }
        #expect(sender.unpack(sender.pack(Wordy(text: String(repeating: "x", count: 20_000)))) is RemoteError)
        #expect(sender.unpack(sender.pack(RemoteJam())) is RemoteError)
    }

    @Test("a type or a name that is declared twice, and an empty name, are refused")
    func mistakes() {
        let changes: [(inout ActorClusterOptions) -> Void] = [
            { $0.declareError(ShopError.self, as: "other") }, { $0.declareError(Wordy.self, as: "shop") },
            { $0.declareError(Wordy.self, as: "") },
        ]
        for change in changes {
            var options = ActorClusterOptions(directory: "", isNewCluster: true)
            declareShopError(&options)
            change(&options)
            #expect(clusterFailure { try options.raftOptions() } == .invalid)
        }
    }
}
