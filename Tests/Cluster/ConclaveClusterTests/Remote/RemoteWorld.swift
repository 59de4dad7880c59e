import Conclave
import ConclaveActorSimulation
import ConclaveCluster
import ConclaveNet
import ConclaveRaft
import Foundation
import RaftCore
import Synchronization

@testable import ConclaveRemote

/// Remote nodes on simulated machines, with a network in memory whose frames take a millisecond.
final class RemoteWorld: Sendable {
    struct Network {
        var sinks: [NodeID: any TransportSink] = [:]
        /// Returns the frames that arrive in place of one that was sent.
        var tamper: @Sendable ([UInt8], _ from: NodeID, _ to: NodeID) -> [[UInt8]] = { frame, _, _ in [frame] }
    }

    let simulation: Simulation
    let network = Mutex(Network())
    let log = RemoteLog()
    private let nodes = Mutex<[UInt64: RemoteNode]>([:])
    private let machines = Mutex<[UInt64: SimulatedMachine]>([:])
    private let ends = Mutex<[UInt64: [AssociationEnd]]>([:])
    private let letters = Mutex<[DeadLetter]>([])

    /// Runs `body` as a task once all servers have associated.
    static func run(
        servers: UInt64 = 2,
        seed: UInt64 = 1,
        options: RemoteOptions = RemoteOptions(),
        _ body: @escaping @Sendable (RemoteWorld) async throws -> Void
    ) throws {
        let world = RemoteWorld(seed: seed)
        world.simulation.allowFailures { _, error in error is RemoteJam }
        defer { for machine in world.machines.withLock({ $0 }).inOrder { machine.crash() } }
        for id in 1...servers { try world.add(id, of: servers, options) }
        try world.simulation.advance(by: .milliseconds(300))
        try world.simulation.run(deadline: .seconds(7200)) { try await body(world) }
    }

    private init(seed: UInt64) { simulation = Simulation(seed: seed) }

    private func add(_ id: UInt64, of servers: UInt64, _ options: RemoteOptions) throws {
        let machine = try simulation.machine("n\(id)") { [unowned self] machine in
            machine.system.onEvent { [weak self] event in
                if case .deadLetter(let letter) = event { self?.letters.withLock { $0.append(letter) } }
            }
            let node = try RemoteNode(
                id: NodeID(id),
                process: simulation.world.now &* 10 + id,
                options: options,
                transport: MemoryTransport(id: NodeID(id), world: self),
                in: machine.system
            ) { [weak self] event in
                if case .lost(_, let reason) = event { self?.ends.withLock { $0[id, default: []].append(reason) } }
            }
            nodes.withLock { $0[id] = node }
            node.setPeers(Self.peers(Array(1...servers)))
        }
        machines.withLock { $0[id] = machine }
    }

    static func peers(_ ids: [UInt64]) -> [NodeID: HostAddress] {
        Dictionary(uniqueKeysWithValues: ids.map { (NodeID($0), HostAddress(.loopback(port: 1))) })
    }

    func node(_ id: UInt64) -> RemoteNode { nodes.withLock { $0[id] }.unsafelyUnwrapped }
    func machine(_ id: UInt64) -> SimulatedMachine { machines.withLock { $0[id] }.unsafelyUnwrapped }
    func system(_ id: UInt64) -> ActorSystem { machine(id).system }
    func losses(at id: UInt64) -> [AssociationEnd] { ends.withLock { $0[id] ?? [] } }
    var deadLetters: [DeadLetter] { letters.withLock { $0 } }

    /// What server `id` knows about its first peer.
    func traffic(at id: UInt64) -> RemoteTraffic { node(id).traffic[0] }

    func pass(_ time: Duration = .milliseconds(50)) async { await simulation.sleep(for: time) }

    func tamper(_ change: @escaping @Sendable ([UInt8], NodeID, NodeID) -> [[UInt8]]) {
        network.withLock { $0.tamper = change }
    }

    /// Drops the frames between servers 1 and 2.
    func cut() { tamper { frame, from, to in from.rawValue + to.rawValue == 3 ? [] : [frame] } }
    func heal() { tamper { frame, _, _ in [frame] } }

    /// A reference to an actor of server `home`, as server `id` sees it.
    func view<Message: Codable>(_ actor: ActorRef<Message>, of home: UInt64 = 2, from id: UInt64 = 1) -> ActorRef<
        Message
    > {
        node(id).resolve(node(home).export(actor), of: Message.self)
    }

    /// A new desk on server `home`, as server 1 sees it.
    func desk(on home: UInt64 = 2, _ options: SpawnOptions = SpawnOptions()) throws -> ActorRef<RemoteDesk.Message> {
        view(try system(home).spawn(options: options) { [log] in RemoteDesk(log: log) }, of: home)
    }

    /// Spawns an actor that runs `code`, and then each closure that it is sent.
    @discardableResult
    func script(on id: UInt64 = 1, _ code: @escaping RemoteScript.Code) throws -> ActorRef<RemoteScript.Message> {
        let actor = try system(id).spawn { [log] in RemoteScript(log: log) }
        actor.send(.run(code))
        return actor
    }
}

final class RemoteLog: Sendable {
    private let all = Guarded<[String]>([])

    var lines: [String] { all.withLock { $0 } }

    func add(_ line: String) { all.withLock { $0.append(line) } }
}

private final class MemoryTransport: Transport {
    private let id: NodeID
    private unowned let world: RemoteWorld

    init(id: NodeID, world: RemoteWorld) {
        self.id = id
        self.world = world
    }

    func start<Message>(under context: borrowing Context<Message>, sink: any TransportSink) {
        world.network.withLock { $0.sinks[id] = sink }
    }

    func setPeers(_ peers: [NodeID: HostAddress]) {}

    func send(_ frame: [UInt8], to peer: NodeID) {
        let clock = world.simulation.world
        for frame in world.network.withLock({ $0.tamper })(frame, id, peer) {
            clock.at(clock.now + 1_000_000) { [weak world, id] in
                guard let sink = world?.network.withLock({ $0.sinks[peer] }) else { return }
                try? frame.withUnsafeBytes { try sink.received($0, from: id, incarnation: nil) }
            }
        }
    }
}

struct RemoteJam: Error, CustomStringConvertible {
    var description: String { "paper jam" }
}

/// The actor on the other server.
struct RemoteDesk: AsyncBehavior {
    enum Message: Codable, Sendable {
        case note(Int)
        case blob([UInt8])
        case nap(seconds: Int)
        case echo(Int, Reply<Int>)
        case ping(Reply<Done>)
        case fetch(bytes: Int, Reply<[UInt8]>)
        case hold(Reply<Int>)
        /// Replies with the seconds that each held reply has left.
        case held(Reply<[Int]>)
        case drop(Reply<Int>)
        case refuse(Reply<Int>)
        case crash(Reply<Int>?)
        case quit
        case tell(ActorRef<Message>, [Message])
        case mirror(ActorRef<Message>, Reply<ActorRef<Message>>)
    }

    let log: RemoteLog
    var held: [Reply<Int>] = []

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
        switch consume message {
        case .note(let number): log.add("\(number)")
        case .blob(let bytes): log.add(Self.isPattern(bytes) ? "blob" : "damaged")
        case .nap(let seconds): try await context.sleep(for: .seconds(seconds))
        case .echo(let number, let reply): reply(number)
        case .ping(let reply): reply()
        case .fetch(let count, let reply): reply(Self.pattern(count))
        case .hold(let reply): held.append(reply)
        case .held(let reply): reply(held.map { $0.isAwaited ? Int($0.remainingTime.components.seconds) : -1 })
        case .drop: break
        case .refuse(let reply): reply(throwing: RemoteJam())
        case .crash: throw RemoteJam()
        case .quit: context.stop()
        case .tell(let other, let messages): for message in messages { other.send(message) }
        case .mirror(let actor, let reply): reply(actor)
        }
    }

    static func isPattern(_ bytes: [UInt8]) -> Bool { memcmp(bytes, pattern(bytes.count), bytes.count) == 0 }

    /// Bytes whose period is no divisor of a piece.
    static func pattern(_ count: Int) -> [UInt8] {
        var bytes = Array(UInt8(0)..<251)
        while bytes.count < count { bytes += bytes }
        return Array(bytes.prefix(count))
    }
}

/// An actor whose messages cannot travel.
struct RemoteScript: Behavior {
    typealias Code = @Sendable (borrowing Context<Message>) throws -> Void

    enum Message: Sendable {
        case run(Code)
        case log(String)
        case atStop(@Sendable () -> Void)
    }

    let log: RemoteLog
    var atStop: (@Sendable () -> Void)?

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .run(let code): try code(context)
        case .log(let line): log.add(line)
        case .atStop(let code): atStop = code
        }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { atStop?() }
}

/// The description of the error that `body` throws.
func remoteFailure<Value>(_ body: () async throws -> Value) async -> String {
    do { return "returned \(try await body())" } catch { return "\(error)" }
}

let remoteLostAsk = "\(AskError.stopped(.noConnection))"
