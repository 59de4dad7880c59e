import Conclave
import ConclaveTestSupport
import Testing

@testable import ConclaveRemote

/// How long a mapped reference lasts after it has traveled. It is at home on server 1.
@Suite(.admitted(.computing)) struct MappedLifetimeTests {
    private typealias Numbers = ActorRef<Int>

    /// Keeps references for a test, which can then drop them at a known time.
    private final class Shelf: Sendable {
        private let references = Guarded<[Numbers]>([])

        var all: [Numbers] { references.withLock { $0 } }

        func add(_ more: [Numbers]) { references.withLock { $0 += more } }
        func clear() { _ = references.withLock { exchange(&$0, with: []) } }
    }

    /// Reads its reference twice, as a type does that tries two layouts.
    private struct ReadTwice: Codable {
        let reference: Numbers

        init(_ reference: Numbers) { self.reference = reference }

        init(from decoder: any Decoder) throws {
            _ = try ActorRef<String>(from: decoder)
            reference = try Numbers(from: decoder)
        }

        func encode(to encoder: any Encoder) throws { try reference.encode(to: encoder) }
    }

    /// Writes bytes in the place of a reference.
    private struct Written: Codable {
        var bytes: [UInt8] = []
        var reference: Numbers?

        init(_ bytes: [UInt8]) { self.bytes = bytes }

        init(from decoder: any Decoder) throws { reference = try Numbers(from: decoder) }

        func encode(to encoder: any Encoder) throws {
            var container = encoder.singleValueContainer()
            try container.encode(bytes)
        }
    }

    private struct Clerk: Behavior {
        enum Message: Codable, Sendable {
            case answer(Int, Numbers)
            case keep([Numbers], padding: [UInt8] = [])
            case readTwice(ReadTwice)
            case fetch(Reply<Numbers>)
            case keepWritten(Written)
        }

        let shelf: Shelf

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .answer(let number, let asker): asker.send(number)
            case .keep(let references, _): shelf.add(references)
            case .keepWritten(let written): shelf.add(written.reference.map { [$0] } ?? [])
            case .readTwice: break
            case .fetch(let reply): reply(shelf.all[0])
            }
        }
    }

    /// An actor on server 1 that makes mapped references, and a clerk with a shelf on each server.
    private struct Office: Sendable {
        /// Counts the closures of mappings that are in memory.
        private final class Capture: Sendable {}
        private struct Weak { weak var capture: Capture? }
        private final class Captures: Sendable { let all = Guarded<[Weak]>([]) }

        let world: RemoteWorld
        let owner: ActorRef<RemoteScript.Message>
        private let shelves: [Shelf]
        private let clerks: [ActorRef<Clerk.Message>]
        private let captures = Captures()

        init(_ world: RemoteWorld, servers: UInt64 = 2) throws {
            let shelves = (1...servers).map { _ in Shelf() }
            self.world = world
            self.shelves = shelves
            owner = try world.script { _ in }
            clerks = try zip(1...servers, shelves).map { id, shelf in try world.system(id).spawn { Clerk(shelf: shelf) }
            }
        }

        var closureCount: Int { captures.all.withLock { $0.count { $0.capture != nil } } }

        func shelf(_ id: Int) -> Shelf { shelves[id - 1] }

        func clerk(_ id: Int, from viewer: Int = 1) -> ActorRef<Clerk.Message> {
            world.view(clerks[id - 1], of: UInt64(id), from: UInt64(viewer))
        }

        func mapping() -> Numbers {
            let capture = Capture()
            captures.all.withLock { $0.append(Weak(capture: capture)) }
            return owner.mapping { number in withExtendedLifetime(capture) { .log("\(number)") } }
        }

        /// Waits for several heartbeats.
        func settle() async { await world.pass(.seconds(1)) }

        /// Gives server 2 a new mapped reference, and keeps no copy.
        func lend() async {
            clerk(2).send(.keep([mapping()]))
            await settle()
        }

        /// Sends the references on a shelf to another server, and drops them.
        func move(from: Int, to: Int) async {
            clerk(to, from: from).send(.keep(shelf(from).all))
            shelf(from).clear()
            await settle()
        }

        /// Sends a number through each reference on a shelf, and drops them.
        func use(_ id: Int, _ number: Int) async {
            for reference in shelf(id).all { reference.send(number) }
            shelf(id).clear()
            await settle()
        }
    }

    @Test("a mapped reply address is freed on both servers when the peer has dropped it", .proves("remote-17"))
    func replyAddresses() throws {
        try RemoteWorld.run { world in
            let office = try Office(world)
            let count = 5000
            let clerk = office.clerk(2)
            for number in 0..<count { clerk.send(.answer(number, office.mapping())) }
            _ = try await world.desk().ask { .ping($0) }
            // One heartbeat must be enough, although there are more references than its basic number of checks.
            await world.pass(.milliseconds(300))
            #expect(world.log.lines == (0..<count).map { "\($0)" })
            #expect(office.closureCount == 0)
            #expect(world.node(1).exportCount == 0)
            #expect(world.traffic(at: 2).proxies == 0)
        }
    }

    @Test("a mapped reference lasts while a copy is left, however often it was sent or read", .proves("remote-17"))
    func copies() throws {
        try RemoteWorld.run(servers: 3) { world in
            let office = try Office(world, servers: 3)
            office.shelf(1).add([office.mapping()])
            office.clerk(2).send(.keep(office.shelf(1).all + office.shelf(1).all))
            office.clerk(2).send(.readTwice(ReadTwice(office.shelf(1).all[0])))
            office.clerk(3).send(.keep(office.shelf(1).all))
            await office.move(from: 1, to: 2)
            #expect(Set(office.shelf(2).all).count == 1)
            await office.use(2, 2)
            await world.pass(.seconds(60))
            #expect(office.closureCount == 1)
            await office.use(3, 3)
            #expect(world.log.lines == ["2", "2", "2", "3"])
            #expect(office.closureCount == 0)
        }
    }

    @Test("a mapped reference that is sent again works, whenever its release arrives", .proves("remote-17"))
    func sentAgain() throws {
        try RemoteWorld.run { world in
            let office = try Office(world)
            let reference = office.mapping()
            let clerk = office.clerk(2)
            // A message leaves in each half millisecond around a heartbeat, so one crosses the release.
            for number in 0..<600 {
                clerk.send(.answer(number, reference))
                await world.pass(.microseconds(500))
            }
            await office.settle()
            #expect(world.log.lines == (0..<600).map { "\($0)" })
            #expect(world.node(1).exportCount == 0)
        }
    }

    @Test("a mapped reference in the value of a reply is freed too", .proves("remote-17"))
    func inReply() throws {
        try RemoteWorld.run { world in
            let office = try Office(world)
            office.shelf(1).add([office.mapping()])
            office.shelf(2).add([try await office.clerk(1, from: 2).ask { .fetch($0) }])
            office.shelf(1).clear()
            await office.settle()
            await office.use(2, 1)
            #expect(world.log.lines == ["1"])
            #expect(office.closureCount == 0)
        }
    }

    @Test("a mapped reference that travels on lasts until its last holder drops it", .proves("remote-17"))
    func travelsOn() throws {
        try RemoteWorld.run(servers: 3) { world in
            let office = try Office(world, servers: 3)
            await office.lend()
            await office.move(from: 2, to: 3)
            await office.move(from: 3, to: 2)
            await office.move(from: 2, to: 3)
            await office.use(3, 1)
            #expect(world.log.lines == ["1"])
            #expect(office.closureCount == 0)
        }
    }

    @Test("a mapped reference works after any number of hops", .proves("remote-17"))
    func manyHops() throws {
        try RemoteWorld.run(servers: 3) { world in
            let office = try Office(world, servers: 3)
            await office.lend()
            for _ in 0..<8 {
                await office.move(from: 2, to: 3)
                await office.move(from: 3, to: 2)
            }
            await office.use(2, 1)
            #expect(world.log.lines == ["1"])
        }
    }

    @Test("a message that does not leave keeps no mapped reference that it would pass on", .proves("remote-17"))
    func unsent() throws {
        var options = RemoteOptions()
        options.messageLimitBytes = 1000
        try RemoteWorld.run(servers: 3, options: options) { world in
            let office = try Office(world, servers: 3)
            await office.lend()
            office.clerk(3, from: 2).send(.keep(office.shelf(2).all, padding: RemoteDesk.pattern(2000)))
            await office.use(2, 1)
            #expect(world.deadLetters.count == 1)
            #expect(office.closureCount == 0)
        }
    }

    @Test("a mapped reference returns home as the original, even in a message that is slow", .proves("remote-17"))
    func returnsHome() throws {
        try RemoteWorld.run(options: Self.eager) { world in
            let office = try Office(world)
            let reference = office.mapping()
            office.clerk(2).send(.keep([reference]))
            await world.pass()
            office.clerk(1, from: 2).send(.keep(office.shelf(2).all, padding: RemoteDesk.pattern(4 << 20)))
            office.shelf(2).clear()
            await world.pass()
            #expect(office.shelf(1).all == [reference])
            #expect(world.node(1).exportCount == 1)  // the clerk
        }
    }

    @Test(
        "a monitor or a link keeps a mapped reference until it is removed",
        .proves("remote-17"),
        arguments: [false, true],
        [false, true]
    )
    func watched(isLink: Bool, isRemoved: Bool) throws {
        try RemoteWorld.run { world in
            let office = try Office(world)
            await office.lend()
            let watcher = try world.script(on: 2) { context in
                context.trapExits { .log("\($0.reason)") }
                for reference in office.shelf(2).all {
                    if isLink { context.link(reference) } else { context.monitor(reference) { .log("\($0)") } }
                }
            }
            await world.pass()
            office.shelf(2).clear()
            await office.settle()
            // A link's exit also reaches the owner, which a normal one does not end.
            if isRemoved { watcher.send(.run { $0.stop() }) } else { office.owner.stop() }
            await office.settle()
            #expect(world.log.lines == (isRemoved ? [] : ["shutdown"]))
            #expect(office.closureCount == 0)
        }
    }

    @Test("messages that wait for room keep their credits when the reference is dropped", .proves("remote-17"))
    func credits() throws {
        try RemoteWorld.run { world in
            let office = try Office(world)
            let options = SpawnOptions(mailbox: .bounded(1, overflow: .suspendSender))
            let desk = try world.system(1).spawn(options: options) { RemoteDesk(log: world.log) }
            let reference = desk.mapping(Int.self) { .note($0) }
            desk.send(.nap(seconds: 10))
            for number in 1...3 {
                office.clerk(2).send(.keep([reference]))
                await world.pass()
                try await office.shelf(2).all[0].sendWhenRoom(number)
                office.shelf(2).clear()
                await office.settle()
            }
            #expect(world.log.lines == ["1", "2", "3"])
            #expect(world.node(1).exportCount == 0)
        }
    }

    @Test("a mapped reference that was passed on survives the loss of the first connection", .proves("remote-17"))
    func lostConnection() throws {
        try RemoteWorld.run(servers: 3) { world in
            let office = try Office(world, servers: 3)
            await office.lend()
            world.cut()
            await world.pass(.seconds(4))
            await office.move(from: 2, to: 3)
            await office.use(3, 1)
            #expect(world.log.lines == ["1"])
            office.owner.stop()
            await office.settle()
            #expect(office.closureCount == 0)
        }
    }

    @Test(
        "an address that is taken outside a message stays valid",
        .proves("remote-17"),
        arguments: [1, 2],
        [false, true]
    )
    func storedAddress(server: Int, isPayload: Bool) throws {
        try RemoteWorld.run { world in
            let office = try Office(world)
            let node = world.node(UInt64(server))
            office.shelf(1).add([office.mapping()])
            office.clerk(2).send(.keep(office.shelf(1).all))
            await world.pass()
            let bytes = isPayload ? try PayloadCoder(node).encode(office.shelf(server).all[0]) : nil
            let address = isPayload ? nil : node.export(office.shelf(server).all[0])
            office.shelf(1).clear()
            await office.use(2, 1)
            if let bytes { try PayloadCoder(world.node(2)).decode(Numbers.self, from: bytes).send(2) }
            if let address { world.node(2).resolve(address, of: Int.self).send(2) }
            await world.pass()
            #expect(world.log.lines == ["1", "2"])
        }
    }

    @Test("a weight after an address that is not mapped is never returned", .proves("remote-17"))
    func weightOfPlainAddress() throws {
        try RemoteWorld.run { world in
            let office = try Office(world)
            let address = world.node(1).export(try world.desk(on: 1))
            office.clerk(2).send(.keepWritten(Written(AddressSuffix(weight: 7).bytes(after: address))))
            await world.pass()
            #expect(office.shelf(2).all.count == 1)
            office.shelf(2).clear()
            await office.settle()
            #expect(world.traffic(at: 2).proxies == 1)
        }
    }

    @Test("a mapped address without a suffix gives an equal reference that works", .proves("remote-17"))
    func withoutSuffix() throws {
        try RemoteWorld.run(servers: 3) { world in
            let office = try Office(world, servers: 3)
            office.shelf(1).add([office.mapping()])
            office.clerk(2).send(.keep(office.shelf(1).all))
            await world.pass()
            let outlet = try #require(ActorHandle(office.shelf(2).all[0]).outlet as? ProxyOutlet)
            office.clerk(3, from: 2).send(.keepWritten(Written(outlet.original.address.bytes)))
            await office.move(from: 1, to: 3)
            #expect(Set(office.shelf(3).all).count == 1)
            await office.use(3, 3)
            await office.use(2, 2)
            #expect(world.log.lines == ["3", "3", "2"])
        }
    }

    @Test("a damaged suffix makes its message a dead letter", .proves("remote-16"), arguments: [[0x80], [1, 1, 1]])
    func damagedSuffix(suffix: [UInt8]) throws {
        try RemoteWorld.run { world in
            let office = try Office(world)
            office.clerk(2).send(.keepWritten(Written(world.node(1).export(office.mapping()).bytes + suffix)))
            await world.pass()
            #expect(office.shelf(2).all.isEmpty)
            #expect(world.deadLetters.count == 1)
            #expect(world.losses(at: 2).isEmpty)
        }
    }

    @Test("dropping many mapped references at once does not overload the connection", .proves("remote-17"))
    func manyAtOnce() throws {
        var options = RemoteOptions()
        options.messageLimitBytes = 1000
        options.queueLimitBytes = 1000
        try RemoteWorld.run(options: options) { world in
            let office = try Office(world)
            for _ in 0..<100 {
                office.clerk(2).send(.keep((0..<10).map { _ in office.mapping() }))
                await world.pass(.milliseconds(5))
            }
            #expect(office.shelf(2).all.count == 1000)
            office.shelf(2).clear()
            await world.pass(.seconds(2))
            #expect(world.losses(at: 2).isEmpty)
            #expect(office.closureCount == 0)
        }
    }

    @Test("the DOWN of a mapped reference follows its actor's large message", .proves("remote-7"))
    func downOrder() throws {
        try RemoteWorld.run { world in
            let office = try Office(world)
            let desk = try world.desk()
            await office.lend()
            ActorHandle(office.shelf(2).all[0]).watch { _ in world.log.add("down") }
            office.owner.send(
                .run { context in
                    desk.send(.blob(RemoteDesk.pattern(2 << 20)))
                    context.stop()
                }
            )
            await office.settle()
            #expect(world.log.lines == ["blob", "down"])
        }
    }

    /// A heartbeat is shorter than the journey of a large message.
    private static var eager: RemoteOptions {
        var options = RemoteOptions()
        options.heartbeat = .milliseconds(1)
        return options
    }
}
