import Conclave
import ConclaveNet

struct Sum: Behavior {
    enum Message: Codable { case add([Int], Reply<Int>) }
    var total = 0

    mutating func started(_ context: borrowing Context<Message>) { total = unisolated(0) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        guard case .add(let amounts, let reply) = message else { return }
        total += amounts.filter { $0 > 0 }.reduce(0, +)
        reply(unisolated(total))
    }
}

struct Marks: ActorInstrument {
    func messageSent(to actor: ActorInfo, from sender: ActorInfo?) -> UInt64 { unisolated(0) }
}

private struct Awaiting: AsyncBehavior {
    func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) async {
        reply(unisolated(1))
    }
}

private final class Open: OpenBehavior {
    func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) { reply(unisolated(1)) }
}

/// Generic code needs no constraint besides `Behavior`.
private struct Wrapper<Inner: Behavior>: Behavior {
    var inner: Inner

    mutating func receive(_ message: consuming Inner.Message, _ context: borrowing Context<Inner.Message>) throws {
        try inner.receive(unisolated(message), context)
    }
}

private func spawnWrapped<Inner: Behavior>(in system: ActorSystem, _ make: @escaping @Sendable () -> Inner) throws
    -> ActorRef<Inner.Message>
{
    try system.spawn { Wrapper(inner: make()) }
}

private struct Worker: PoolWorker {
    func perform(_ job: Int) -> Int { unisolated(job) }
}

private struct AwaitingWorker: AsyncPoolWorker {
    func perform(_ job: Int) async -> Int { unisolated(job) }
}

func runActors(in system: ActorSystem) async throws {
    let (_, sum) = try system.spawnSupervisor { try unisolated($0.spawn { unisolated(Sum()) }) }
    expect(try await sum.ask(timeout: patience) { .add([4, -1, 6], $0) } == 10)
    let becoming = try system.spawn {
        Becoming<Reply<Int>> { reply, _ in
            reply(unisolated(1))
            return .same
        }
    }
    for actor in try [becoming, system.spawn { Awaiting() }, spawnWrapped(in: system) { Open() }] {
        expect(try await actor.ask(timeout: patience) { $0 } == 1)
    }
    let pools = try [
        WorkerPool(in: system) { Worker() }, WorkerPool(in: system) { AwaitingWorker() },
        WorkerPool(in: system) { (job: Int) in unisolated(job) },
    ]
    for pool in pools { expect(try await pool.submit(1, timeout: patience) == 1) }
    let agent = Agent(0, in: system)
    agent.send { $0 += unisolated(1) }
    expect(try await agent.ask(timeout: patience) { unisolated($0) } == 1)
}

private struct Peer: ConnectionBehavior {
    let connection: Connection
    let received: AsyncStream<[UInt8]>.Continuation

    func receive(_ bytes: consuming [UInt8], _ context: borrowing Context<[UInt8]>) throws {
        try connection.send(bytes)
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<[UInt8]>) { received.yield(unisolated(bytes)) }
}

/// Sends the bytes, and returns the beginning of the answer.
func exchange(_ bytes: [UInt8], with address: SocketAddress, in system: ActorSystem) async throws -> [UInt8] {
    let (stream, received) = AsyncStream<[UInt8]>.makeStream()
    try system.connect(to: address) { Peer(connection: unisolated($0), received: received) }.send(bytes)
    for await answer in stream { return answer }
    return []
}

private struct Echo: ConnectionBehavior {
    typealias Message = Never
    let connection: Connection

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
        try connection.send(unisolated(bytes))
    }
}

func runConnections(in system: ActorSystem) async throws {
    let socket = try Socket.listen(on: .loopback(port: 0))
    try system.spawn { Listener(on: socket) { Echo(connection: unisolated($0)) } }
    guard let address = socket.localAddress else { return expect(false) }
    expect(try await exchange([1], with: address, in: system) == [1])
}
