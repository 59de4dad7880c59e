import ConclaveFaultSites
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private enum Transfer: Codable {
    case pay(Int, Reply<Int>)
    case refund(Int, Reply<Int>)
}

private struct Till: DurableBehavior {
    static let kind = "till"
    var total = 0

    mutating func receive(_ message: consuming Transfer, _ turn: inout Turn<Self>) {
        switch message {
        case .pay(let amount, let reply), .refund(let amount, let reply):
            total += amount
            reply(total)
        }
    }
}

/// Its reply comes after the reference, and is buried in a long list.
private struct Lobby: DurableBehavior {
    static let kind = "lobby"
    struct Message: Codable {
        let guest: ActorRef<Int>
        let replies: [Reply<Done>?]
    }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {}
}

/// Calls take effect once and in order, whatever times out.
@Suite(.admitted(.computing)) struct DurableCallTests {
    private static let first = NodeID(1)
    private static let second = NodeID(2)

    @Test(
        "a write that has timed out does not run after a cut",
        .proves("durable-5"),
        arguments: [nil, PlantedBug.lateCall]
    )
    func timedOutWrite(bug: PlantedBug?) throws {
        try PlantedBug.planting(bug) {
            let world = try DurableWorld()
            let key = try world.key(on: Self.second)
            world.servers.partition([Self.first])
            try world.simulation.advance(by: .seconds(4))
            #expect(throws: AskError.self) { try world.ask(key, .append(1), through: Self.first) }
            try world.ask(key, .append(2), through: Self.second)
            world.servers.heal()
            try world.simulation.advance(by: .seconds(8))
            #expect(try world.ask(key, through: Self.second) == (bug == nil ? [2] : [2, 1]))
        }
    }

    @Test("an ask that times out behind a slow turn never starts", .proves("durable-5"), arguments: [first, second])
    func timedOutInQueue(caller: NodeID) throws {
        let slowKey = Guarded<String?>(nil)
        let world = try DurableWorld {
            $0.durable.delayTurns { _, key in slowKey.withLock { $0.take() } == key ? .seconds(1) : nil }
        }
        let key = try world.key(on: Self.first)
        slowKey.withLock { $0 = key }
        // The first is in the job that hangs, and the second waits behind that.
        for number in 1...2 {
            let error = #expect(throws: AskError.self) {
                try world.ask(key, .append(number), through: caller, timeout: .milliseconds(300))
            }
            #expect(error?.description.hasSuffix("and a timeout of 0.3 seconds)") == true)
        }
        #expect(try world.ask(key, .append(3), through: caller) == [3])
    }

    @Test(
        "a call with a long timeout is refused once its id may be forgotten",
        .proves("durable-5"),
        arguments: [true, false]
    )
    func forgottenID(isRetry: Bool) throws {
        let world = try DurableWorld { $0.requestIDRetention = .seconds(10) }
        let key = try world.key(on: Self.second)
        let cutOff = try world.journals(Self.first)
        let other = try world.journals(Self.second)
        @Sendable func pay(_ journals: DurableWorld.Journals) async throws -> [Int] {
            try await journals.ask(key, requestID: "pay", timeout: .seconds(3600)) {
                .init(steps: [.append(1)], reply: $0)
            }
        }
        #expect(throws: ClusterError.tooOld) {
            try world.simulation.run {
                // As a retry, the call begins late in the retention, and waits for less than that.
                if isRetry { _ = try await pay(other) }
                await world.simulation.sleep(for: .seconds(isRetry ? 5 : 0))
                world.servers.partition([Self.first])
                await world.simulation.sleep(for: .seconds(4))
                async let late = pay(cutOff)
                if !isRetry { _ = try await pay(other) }
                for id in 0..<70 { _ = try await other.ask(key, requestID: "\(id)") { .init(steps: [], reply: $0) } }
                await world.simulation.sleep(for: .seconds(isRetry ? 9 : 20))
                // Ids expire with the next commit.
                _ = try await other.ask(key, requestID: "last") { .init(steps: [], reply: $0) }
                world.servers.heal()
                return try await late
            }
        }
        #expect(try world.ask(key, through: Self.second) == [1])
    }

    @Test("a call that waits out a long loss of the majority takes effect")
    func longWaitingCall() throws {
        let world = try DurableWorld()
        let journals = try world.journals(Self.first)
        let key = try world.key(on: Self.second)
        let entries = try world.simulation.run {
            world.servers.partition([Self.first])
            await world.simulation.sleep(for: .seconds(4))
            async let entries = journals.ask(key, requestID: "1", timeout: .seconds(120)) {
                .init(steps: [.append(1)], reply: $0)
            }
            await world.simulation.sleep(for: .seconds(75))
            world.servers.heal()
            return try await entries
        }
        #expect(entries == [1])
    }

    @Test("a request id works with an endless timeout on a server that has run for long")
    func endlessTimeout() throws {
        let world = try DurableWorld(servers: 1) { $0.requestIDRetention = .seconds(1) }
        try world.simulation.advance(by: .seconds(20))
        #expect(try world.ask("a", .append(1), id: "1", timeout: .seconds(Int.max)) == [1])
    }

    @Test("a request id refuses another case and other arguments", .proves("durable-6"))
    func otherMessage() throws {
        let world = try DurableWorld()
        for server in world.running { try world.cluster(server).host(Till.self) }
        try world.settle()
        func ask(_ server: NodeID, id: String = "x", _ amount: Int, refunds: Bool = false) throws -> Int {
            let tills = try world.cluster(server).host(Till.self)
            return try world.simulation.run {
                try await tills.ask("a", requestID: id) { refunds ? .refund(amount, $0) : .pay(amount, $0) }
            }
        }
        for server in world.running {
            #expect(try ask(server, 5) == 5)
            #expect(clusterFailure { try ask(server, 5, refunds: true) } == .requestIDReused)
            let error = #expect(throws: ClusterError.self) { try ask(server, 6) }
            #expect(error?.reason == .requestIDReused)
            #expect(error?.description.contains("other arguments. That message has taken effect") == true)
        }
        for id in 0..<64 { _ = try ask(Self.first, id: "\(id)", 0) }
        #expect(clusterFailure { try ask(Self.first, 6) } == .requestIDReused)
        #expect(try ask(Self.first, 5) == 5)
    }

    @Test("each reply of a message with a reference fails with invalid")
    func reference() throws {
        struct Guest: Behavior {
            func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
        }
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(Self.first)
        let lobbies = try cluster.host(Lobby.self)
        let guest = try cluster.system.spawn { Guest() }
        let reason = clusterFailure {
            try world.simulation.run {
                try await lobbies.ask("a") { .init(guest: guest, replies: Array(repeating: nil, count: 2000) + [$0]) }
            }
        }
        #expect(reason == .invalid)
    }

    @Test("a shutdown gives accepted sends its time, and logs what is left", .proves("durable-11"), arguments: [30, 4])
    func shutdown(seconds: Int) throws {
        let world = try DurableWorld(servers: 1) {
            $0.durable.delayTurns { _, _ in .milliseconds(600) }
            $0.durable.routerLimit = 200
        }
        let journals = try world.journals()
        let system = try world.cluster(Self.first).system
        // The window lets ten of them run at a time.
        try world.simulation.run {
            for number in 0..<100 { journals.send(.init(steps: [.append(number)]), to: "a") }
            await system.shutdown(within: .seconds(seconds))
        }
        let warnings = world.ledger.now.lines.filter { $0.contains("are discarded, because the shutdown's time") }
        world.servers.kill(Self.first)
        try world.servers.restart(Self.first)
        try world.settle()
        let entries = try world.ask("a")
        #expect(entries == Array(0..<entries.count))
        #expect((entries.count == 100, warnings.count) == (seconds == 30, seconds == 30 ? 0 : 1))
    }

    @Test("a stop without a majority gives up after a lease, and says so")
    func stopWithoutMajority() throws {
        let world = try DurableWorld()
        world.servers.partition([Self.first])
        try world.send("a", .append(1), through: Self.first)
        let start = world.simulation.time
        try world.simulation.run { await world.servers.stop(Self.first) }
        #expect(world.simulation.time - start < Duration.seconds(8))
        #expect(world.ledger.now.lines.contains { $0.contains("1 messages for durable actors are discarded") })
    }

    @Test("a packet carries how long its asks have waited and will wait")
    func packetTimes() throws {
        let second = Nanoseconds(1_000_000_000)
        let sender = ServerProcess(server: Self.first, process: 1)
        let digest = MessageDigest(caseName: 7, arguments: 9)
        let call = try Call(
            for: ActorKey(kind: "k", key: "a"),
            request: .init(id: ClusterName("x"), digest: digest, askedAt: (8 * second).signed),
            message: [1],
            expiresAt: 15 * second,
            from: sender,
            number: 1
        )
        let sent = PacketTime(now: 10 * second, agreed: 50_000_000)
        let bytes = Packet.calls([(call, 1)]).encoded(from: sender, to: 2, at: sent)[0]
        func arrive(at agreed: Microseconds?) throws -> [Int64] {
            let packet = try Packet.decode(bytes, for: 2, at: PacketTime(now: 100 * second, agreed: agreed))?.0
            guard case .calls(let calls)? = packet, let request = calls[0].call.request else { return [] }
            #expect(request.digest == digest)
            return [request.askedAt, calls[0].call.expiresAt.signed].map { $0 / second.signed }
        }
        #expect(try arrive(at: nil) == [98, 105])
        #expect(try arrive(at: 51_000_000) == [97, 105], "the clocks may differ by a second")
        #expect(try arrive(at: 950_000_000) == [-802, 100], "a process was paused")
    }
}
