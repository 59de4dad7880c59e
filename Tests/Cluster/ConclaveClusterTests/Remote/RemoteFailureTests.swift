import ConclaveActorSimulation
import ConclaveFaultSites
import ConclaveNet
import ConclaveRaft
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveRemote

@Suite(.admitted(.computing)) struct RemoteFailureTests {
    typealias Message = RemoteDesk.Message

    /// Sends rising numbers through a network that loses and repeats frames. Returns the first broken promise.
    private static func violation(seed: UInt64) throws -> String? {
        let found = Mutex<String?>(nil)
        try RemoteWorld.run(seed: seed) { world in
            let random = Mutex(TestRandom(seed: seed))
            let original = try world.system(2).spawn { RemoteDesk(log: world.log) }
            let bug = FrameBug()
            world.tamper { frame, _, _ in
                let dice = random.withLock { $0.below(30) }
                let frames = dice == 0 ? [] : dice == 1 ? [frame, frame] : [frame]
                return frames.map { frame in frame.withUnsafeBytes { bug?.change($0) } ?? frame }
            }
            // A new proxy starts at the next thousand, so a number must follow its predecessor or be such a start.
            var desk = world.view(original)
            var next = 0
            let proxies = Group<Message>()
            for _ in 0..<150 {
                if case let now = world.view(original), now != desk {
                    desk = now
                    next = next / 1000 * 1000 + 1000
                }
                proxies.join(desk)
                desk.send(.note(next))
                next += 1
                await world.pass(.milliseconds(10))
            }
            let numbers = world.log.lines.compactMap { Int($0) }
            let wrong = zip(numbers, numbers.dropFirst()).first { $1 <= $0 || ($1 != $0 + 1 && $1 % 1000 != 0) }
            let complaint = wrong.map { "\($1) after \($0)" } ?? (proxies.count > 1 ? "a proxy has not ended" : nil)
            found.withLock { $0 = numbers.count < 10 ? "too few arrived" : complaint }
        }
        return found.withLock { $0 }
    }

    @Test(
        "a message arrives at most once, in order, and never after a lost one",
        .proves("remote-7"),
        arguments: UInt64(1)...5
    )
    func atMostOnce(seed: UInt64) throws { #expect(try Self.violation(seed: seed) == nil) }

    @Test(
        "each planted bug of the wire is caught",
        arguments: [PlantedBug.twiceAfterReconnect, .lostMonitor, .ignoredGap]
    )
    func plantedBugs(bug: PlantedBug) throws {
        let found = try PlantedBug.planting(bug) { try Self.violation(seed: 1) }
        let violation = try #require(found)
        #expect(violation.contains(bug == .lostMonitor ? "has not ended" : "after"))
    }

    @Test("a lost connection ends every monitor, link and open ask with noConnection", .proves("remote-8", "remote-9"))
    func lostConnection() throws {
        try RemoteWorld.run { world in
            let desk = try world.desk()
            let linked = try world.desk(on: 2)
            let original = world.view(linked, of: 1, from: 2)
            try world.script { context in
                context.monitor(desk) { .log("down \($0)") }
                context.trapExits { .log("exit \($0.reason)") }
                context.link(linked)
            }
            try world.script(on: 2) { $0.monitor(original) { .log("far \($0)") } }
            await world.pass()
            world.cut()
            let open = await remoteFailure { try await desk.ask(timeout: .seconds(60)) { .hold($0) } }
            #expect(open == remoteLostAsk)
            await world.pass(.seconds(1))
            #expect(world.log.lines.sorted() == ["down noConnection", "exit noConnection", "far noConnection"])
            #expect(world.losses(at: 1) == [.silent])

            world.heal()
            await world.pass(.seconds(1))
            let late = await remoteFailure { try await desk.ask { .ping($0) } }
            #expect(late == remoteLostAsk)
            let reason = try await desk.terminated()
            #expect("\(reason)" == "noConnection")
            _ = try await world.view(desk, of: 1, from: 1).ask { .ping($0) }
        }
    }

    @Test("a lost link ends the association on both servers at once", .proves("remote-8"))
    func lostLink() throws {
        try RemoteWorld.run { world in
            world.network.withLock { $0.sinks[NodeID(1)] }?.linkDown(NodeID(2), .closed)
            await world.pass()
            #expect(world.losses(at: 1) == [.linkLost("\(LinkFailure.closed)")])
            #expect(world.losses(at: 2) == [.endedByPeer])
            _ = try await world.desk().ask { .ping($0) }
        }
    }

    @Test("a restarted process is a new one: old references reach none of its actors", .proves("remote-9"))
    func restart() throws {
        try RemoteWorld.run { world in
            let old = try world.desk()
            let address = world.node(1).export(old)
            try world.machine(2).restart()
            let reason = try await old.terminated()
            #expect("\(reason)" == "noConnection")
            await world.pass(.seconds(1))
            let new = try world.desk()
            #expect(world.node(1).export(new).export == address.export)
            old.send(.note(1))
            for id: UInt64 in [1, 2] { world.node(id).resolve(address, of: Message.self).send(.note(2)) }
            new.send(.note(3))
            await world.pass()
            #expect(world.log.lines == ["3"])
            #expect(world.deadLetters.count == 3)
        }
    }

    @Test("a cut between two servers disconnects no other pair", .proves("remote-9"))
    func onePair() throws {
        try RemoteWorld.run(servers: 3) { world in
            let third = try world.desk(on: 3)
            world.cut()
            await world.pass(.seconds(10))
            _ = try await third.ask { .ping($0) }
            #expect([1, 2, 3].map { world.losses(at: $0).count } == [1, 1, 0])
        }
    }

    @Test("after a cut of an hour the servers associate again by themselves", .proves("remote-9"))
    func longCut() throws {
        var options = RemoteOptions()
        options.heartbeat = .milliseconds(1500)
        try RemoteWorld.run(options: options) { world in
            world.cut()
            await world.pass(.seconds(3600))
            world.heal()
            await world.pass(.seconds(2))
            _ = try await world.desk().ask { .ping($0) }
        }
    }

    @Test("a removed peer and a stopped node end the association, and a peer can return")
    func leaving() throws {
        try RemoteWorld.run { world in
            world.node(1).setPeers([:])
            await world.pass(.seconds(1))
            #expect(world.node(1).traffic == [])
            world.node(1).setPeers(RemoteWorld.peers([2]))
            await world.pass()
            _ = try await world.desk().ask { .ping($0) }
            world.node(2).stop()
            await world.node(2).stopped()
            await world.pass()
            #expect(world.losses(at: 1) == [.stopped, .endedByPeer])
            #expect(world.losses(at: 2) == [.endedByPeer, .stopped])
            #expect(world.node(2).exportCount == 0)
        }
    }

    @Test("a sender that dies in the middle of a large message leaves no buffer behind", .proves("remote-13"))
    func diesInTheMiddle() throws {
        try RemoteWorld.run { world in
            try world.desk().send(.blob(RemoteDesk.pattern(8 << 20)))
            await world.pass(.milliseconds(4))
            world.machine(1).crash()
            await world.pass()
            #expect(world.traffic(at: 2).partialBytes > 0)
            await world.pass(.seconds(4))
            #expect(world.traffic(at: 2).partialBytes == 0)
            #expect(world.log.lines == [])
        }
    }

    // MARK: Bad input

    private enum Newer: Codable, Sendable {
        case note(Int, urgent: Bool?)
        case echo(Int, Reply<String>)
        case ping(Reply<Done>, also: Reply<Int>?)
        case shred(Reply<Int>)
    }

    @Test("an unknown case or a wrong type is a dead letter and fails its ask", .proves("remote-14"))
    func otherBuild() throws {
        try RemoteWorld.run { world in
            let address = world.node(1).export(try world.desk())
            let desk = world.node(1).resolve(address, of: Newer.self)
            await #expect(throws: RemoteError.self) { try await desk.ask { .shred($0) } }
            await #expect(throws: RemoteError.self) { try await desk.ask { .echo(1, $0) } }
            world.node(1).resolve(address, of: String.self).send("text")
            world.node(2).resolve(address, of: String.self).send("text")
            desk.send(.note(3, urgent: true))
            desk.send(.note(4, urgent: nil))
            await world.pass()
            #expect(world.log.lines == ["4"])
            #expect(world.deadLetters.count == 5)
            #expect(world.losses(at: 1) == [])
        }
    }

    @Test("a reply in a field that the receiver does not know fails with the refusal", .proves("remote-14"))
    func unknownField() throws {
        try RemoteWorld.run { world in
            let desk = world.node(1).resolve(world.node(1).export(try world.desk()), of: Newer.self)
            let failure = await remoteFailure {
                try await desk.ask { (skipped: Reply<Int>) in
                    .ping(Reply<Done>.relayed(in: ActorHandle(desk)) { _ in }.reply, also: skipped)
                }
            }
            #expect(failure.contains("does not know: ping.also"))
        }
    }

    @Test("a message or reply that is too large or too deep fails, and the rest go on", .proves("remote-14"))
    func limits() throws {
        var options = RemoteOptions()
        options.messageLimitBytes = 10_000
        try RemoteWorld.run(options: options) { world in
            let desk = try world.desk()
            let deep = (0..<40).reduce(Message.quit) { inner, _ in .tell(desk, [inner]) }
            for bad in [deep, .blob(RemoteDesk.pattern(10_001))] {
                await #expect(throws: RemoteError.self) { try await desk.ask { .tell(desk, [bad, .hold($0)]) } }
                await #expect(throws: RemoteError.self) { try await desk.sendWhenRoom(bad) }
            }
            await #expect(throws: RemoteError.self) { try await desk.ask { .fetch(bytes: 10_001, $0) } }
            _ = try await desk.ask { .ping($0) }
            #expect(world.deadLetters.count == 5)
            #expect(world.traffic(at: 1).openReplies == 0)
        }
    }

    @Test("options outside their range are rejected")
    func options() {
        var options = RemoteOptions()
        options.messageLimitBytes = RemoteOptions.highestMessageLimitBytes + 1
        #expect(throws: RemoteError.self) { try options.validate() }
    }

    @Test("a malformed frame ends the association with a reason", .proves("remote-16"))
    func malformed() throws {
        try RemoteWorld.run { world in
            let desk = try world.desk()
            world.tamper { frame, from, _ in [from == NodeID(1) ? frame + [99] : frame] }
            desk.send(.note(1))
            _ = try await desk.terminated()
            #expect(world.losses(at: 2).first == .malformed("a record has the unknown tag 99"))
        }
    }

    @Test("damaged frames crash no server, and the servers recover", .proves("remote-16"))
    func fuzz() throws {
        var seeded = TestRandom.seeded()
        let seed = seeded.next()
        try RemoteWorld.run(seed: seed) { world in
            // A damaged frame can fail a linked actor with the error of another server.
            world.simulation.allowFailures { path, error in path.hasPrefix("/Remote") && error is RemoteError }
            let random = Mutex(TestRandom(seed: seed))
            world.tamper { frame, _, _ in [random.withLock { $0.below(4) == 0 ? $0.damage(frame) : frame }] }
            for round in 0..<150 {
                let near = try world.desk(on: 1)
                let far = try world.desk()
                let lasting = try world.desk()
                let script = try world.script { context in
                    context.link(far)
                    context.ask(far, { .mirror(near, $0) }, { _ in .log("") })
                    context.ask(far, { .refuse($0) }, { _ in .log("") })
                    // The other server releases this reference while it lives.
                    lasting.send(.tell(near.mapping { $0 }, [.note(round)]))
                    if round % 10 == 0 { far.send(.blob(RemoteDesk.pattern(70_000))) }
                    context.ask(far, { .crash($0) }, { _ in .log("") })
                }
                await world.pass(.milliseconds(100))
                script.stop()
            }
            world.heal()
            await world.pass(.seconds(4))
            _ = try await world.desk().ask { .ping($0) }
        }
    }
}

extension TestRandom {
    /// Changes, inserts or cuts off bytes near the start.
    mutating func damage(_ frame: [UInt8]) -> [UInt8] {
        var damaged = frame
        let place = below(Swift.min(frame.count, 200))
        switch below(4) {
        case 0: damaged[place] = bytes(1)[0]
        case 1: damaged[place] ^= 1 << below(8)
        case 2:
            damaged.insert(contentsOf: below(2) == 0 ? bytes(below(12)) : Array(repeating: 255, count: 8), at: place)
        default: damaged.removeLast(frame.count - place)
        }
        return damaged
    }
}
