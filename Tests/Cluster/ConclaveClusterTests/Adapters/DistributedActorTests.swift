import ConclaveSeededRandom
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveDistributed

distributed actor Concierge {
    typealias ActorSystem = ClusterActorSystem
    struct Closed: Error {}

    distributed actor Porter {
        typealias ActorSystem = ClusterActorSystem

        distributed func carry() -> Int { 1 }
    }

    fileprivate distributed actor Spy {
        typealias ActorSystem = ClusterActorSystem

        distributed func carry() -> Int { 2 }
    }

    private var guests: [String] = []

    init(isOpen: Bool = true, actorSystem: ClusterActorSystem) throws {
        self.actorSystem = actorSystem
        if !isOpen { throw Closed() }
    }

    distributed var guestCount: Int { guests.count }

    distributed func admit(_ guest: String, times: Int) { guests += Array(repeating: guest, count: times) }
    distributed func list() -> [String] { guests }
    distributed func close() throws { throw Closed() }
    distributed func echo<Value: Codable & Sendable>(_ value: Value) -> Value { value }
    distributed func notify(_ listener: ActorRef<Int>) { listener.send(guests.count) }

    distributed func visit(_ others: [Concierge]) async throws -> Concierge {
        for other in others { try await other.admit("visitor", times: 1) }
        return others[0]
    }

    distributed func wait(seconds: Int) async throws {
        try await actorSystem.cluster.system.clock.sleep(for: .seconds(seconds))
    }
}

extension Concierge {
    distributed func greet(größe: Int?) -> String { "\(größe ?? 0)" }
}

distributed actor Locker<Value: Codable & Sendable> {
    typealias ActorSystem = ClusterActorSystem

    distributed func open(_ value: Value) -> Value { value }
}

/// Records the targets of calls, and answers none.
private struct TargetRecorder: Behavior {
    let targets: ActorRef<String>

    func receive(_ message: consuming CallHost.Message, _ context: borrowing Context<CallHost.Message>) {
        if case .call(let target, _, _) = message { targets.send(target) }
    }
}

@Suite(.admitted(.realTime)) struct DistributedActorTests {
    private struct World: Sendable {
        let pair: ServerPair
        let home: ClusterActorSystem
        let away: ClusterActorSystem

        init() throws {
            pair = try ServerPair()
            home = ClusterActorSystem(pair.home)
            away = ClusterActorSystem(pair.away)
        }

        /// Runs `body` with a reference to an actor on the other server.
        func run(_ body: @escaping @Sendable (Concierge) async throws -> Void) throws {
            try pair.simulation.run {
                let concierge = try Concierge(actorSystem: home)
                defer { withExtendedLifetime(concierge) {} }
                try await home.register(concierge, as: "concierge")
                try await body(away.find("concierge", of: Concierge.self))
            }
        }

        /// The target that a call of this method sends.
        func target<Actor: DistributedActor>(_ call: (Actor) async throws -> Void) async throws -> String
        where Actor.ActorSystem == ClusterActorSystem {
            let targets = try Probe<String>(in: pair.away.system)
            let recorder = try pair.away.system.spawn { TargetRecorder(targets: targets.ref) }
            try? await call(Actor.resolve(id: .init(pair.away.remote.export(recorder)), using: away))
            return try await targets.next()
        }
    }

    @Test("a remote call carries arguments, results and errors")
    func calls() throws {
        try World().run { concierge in
            try await concierge.admit("Ann", times: 2)
            #expect(try await concierge.list() == ["Ann", "Ann"])
            #expect(try await concierge.guestCount == 2)
            #expect(try await concierge.greet(größe: nil) == "0")
            let error = await remoteError { try await concierge.close() }
            #expect(error?.typeName == "Closed")
        }
    }

    @Test("references travel in calls, and one that returns home is the original")
    func references() throws {
        let world = try World()
        try world.run { concierge in
            let local = try Concierge(actorSystem: world.away)
            let probe = try Probe<Int>(in: world.pair.away.system)
            let returned = try await concierge.visit([local, concierge])
            #expect(returned === local)
            #expect(try await local.list() == ["visitor"])
            try await concierge.notify(probe.ref)
            #expect(try await probe.next() == 1)
            #expect(try await world.home.find("concierge", of: Concierge.self) == concierge)
        }
    }

    @Test("a released actor frees its name, its host and its address")
    func lifetime() throws {
        let world = try World()
        let home = world.home
        let away = world.away
        let cluster = world.pair.home
        let exports = cluster.remote.exportCount
        try world.pair.simulation.run {
            #expect(throws: Concierge.Closed.self) { try Concierge(isOpen: false, actorSystem: home) }
            var concierge: Concierge? = try Concierge(actorSystem: home)
            try await home.register(try #require(concierge), as: "a")
            let far = try await away.find("a", of: Concierge.self)
            // A running call keeps the actor alive, and is answered.
            async let call: Void = far.wait(seconds: 2)
            async let end = away.terminated(far.id)
            try await cluster.system.clock.sleep(for: .seconds(1))
            concierge = nil
            try await call
            #expect(try await end.isNormal)
            await #expect(throws: AskError.self) { try await far.list() }
        }
        try world.pair.simulation.advance(by: .seconds(1))
        #expect(home.localActorCount == 0)
        #expect(cluster.remote.exportCount == exports)
        #expect(cluster.status.nameCount == 0)
    }

    @Test("a call fails when its time or connection ends, and the reference works again")
    func failures() throws {
        let world = try World()
        try world.run { concierge in
            let late = await #expect(throws: AskError.self) { try await concierge.wait(seconds: 6) }
            #expect(late?.description.hasPrefix(AskError.timeout.description) == true)
            async let lost: Void = concierge.wait(seconds: 2)
            try await world.pair.away.system.clock.sleep(for: .seconds(1))
            world.pair.servers.disconnect(NodeID(1), NodeID(2))
            var text = ""
            do { try await lost } catch { text = "\(error)" }
            #expect(text.hasSuffix("noConnection"))
            try await world.pair.away.system.clock.sleep(for: .seconds(2))
            #expect(try await concierge.list() == [])
        }
    }

    @Test("when the lease ends, a named actor takes only local calls")
    func leaseEnds() throws {
        let world = try World()
        try world.run { far in
            let near = try Concierge.resolve(id: far.id, using: world.home)
            world.pair.servers.partition([NodeID(1)])
            let reason = try await world.home.terminated(near.id)
            #expect(reason.description == "killed")
            world.pair.servers.heal()
            try await world.pair.away.system.clock.sleep(for: .seconds(10))
            let error = await #expect(throws: AskError.self) { try await far.list() }
            #expect(error?.description.hasPrefix(AskError.noProcess.description) == true)
            let guests = try await near.list()
            #expect(guests == [])
        }
    }

    @Test(
        "an actor that has lost its lease gets no token, and a new one takes its name",
        .proves("unique-4"),
        arguments: [false, true]
    )
    func registersAgain(isDuringSplit: Bool) throws {
        let world = try World()
        try world.run { far in
            let near = try Concierge.resolve(id: far.id, using: world.home)
            let clock = world.pair.home.system.clock
            world.pair.servers.partition([NodeID(1)])
            if !isDuringSplit { try await clock.sleep(for: .seconds(3)) }
            async let token = world.home.register(near, as: "concierge", timeout: .seconds(60))
            try await clock.sleep(for: .seconds(3))
            world.pair.servers.heal()
            var reason: ClusterError.Reason?
            do { _ = try await token } catch { reason = (error as? ClusterError)?.reason }
            #expect(reason == .invalid)
            let next = try Concierge(actorSystem: world.home)
            try await world.home.register(next, as: "concierge")
            #expect(try await world.away.find("concierge", of: Concierge.self).id == next.id)
        }
    }

    @Test("after its system has shut down, an actor still has its own id and works locally")
    func afterShutdown() throws {
        let world = try World()
        try world.pair.simulation.run {
            await world.pair.home.system.shutdown()
            let one = try Concierge(actorSystem: world.home)
            let other = try Concierge(actorSystem: world.home)
            #expect(one != other)
            let guests = try await one.list()
            #expect(guests == [])
        }
    }

    @Test("a method of another type is refused, even of a nested or a private one")
    func wrongActor() throws {
        let world = try World()
        try world.run { concierge in
            let porter = Concierge.Porter(actorSystem: world.home)
            let carried = try await Concierge.Porter.resolve(id: porter.id, using: world.away).carry()
            #expect(carried == 1)
            for system in [world.home, world.away] {
                let errors = await [
                    remoteError { _ = try await Concierge.Porter.resolve(id: concierge.id, using: system).carry() },
                    remoteError { _ = try await Concierge.Spy.resolve(id: concierge.id, using: system).carry() },
                    remoteError { _ = try await Concierge.resolve(id: porter.id, using: system).list() },
                ]
                for error in errors { #expect(error?.typeName == "UnknownTarget") }
            }
            withExtendedLifetime(porter) {}
        }
    }

    @Test("generic calls are refused by the caller and by the receiver")
    func generics() throws {
        let world = try World()
        try world.run { concierge in
            let locker = Locker<Int>(actorSystem: world.home)
            let echo = "$s20ConclaveClusterTests9ConciergeC4echoyxxYaKSeRzSERzlFTE"
            let errors = await [
                remoteError { _ = try await concierge.echo(1) },
                remoteError { _ = try await Locker<String>.resolve(id: locker.id, using: world.away).open("") },
                remoteError { _ = try await world.away.call(concierge.id, target: echo, arguments: [[1]]) },
            ]
            for error in errors { #expect(error?.typeName == "GenericCall") }
        }
    }

    @Test("missing arguments and arguments of a wrong type give an error")
    func wrongArguments() throws {
        let world = try World()
        try world.run { concierge in
            let admit = try await world.target { (other: Concierge) in try await other.admit("", times: 0) }
            let name = try world.away.coder.encode("Ann")
            for arguments in [[], [name], [name, name], [[1], [1]], [name, []], [[0xFF]]] {
                let error = await remoteError {
                    _ = try await world.away.call(concierge.id, target: admit, arguments: arguments)
                }
                #expect(error?.typeName == "WrongArgument")
            }
            let guests = try await concierge.list()
            #expect(guests == [])
        }
    }

    @Test("unknown and garbled targets give an error")
    func unknownTargets() throws {
        let world = try World()
        try world.run { concierge in
            let known = Array(try await world.target { (other: Concierge) in _ = try await other.list() }.utf8)
            // The last two make the runtime follow a null environment and a symbolic reference.
            var targets = [
                "", "list", String(repeating: "Say", count: 5000), "$s1A1BC1fyxxYaKlFTE", "$s1A1BC1fyy\u{1}abcdYaKFTE",
            ]
            var random = SplitMix64(seed: 26)
            for _ in 0..<200 {
                var bytes = known
                bytes[Int.random(in: bytes.indices, using: &random)] ^= .random(in: 1...127, using: &random)
                targets.append(String(decoding: bytes, as: UTF8.self))
            }
            for target in targets {
                let error = await remoteError {
                    _ = try await world.away.call(concierge.id, target: target, arguments: [])
                }
                #expect(error?.typeName == "UnknownTarget")
            }
        }
    }
}
