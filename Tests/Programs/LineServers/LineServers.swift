// The line servers of Scripts/bench/everyday. Scripts/peers/savina/server has the same ones in Go.

import Conclave
import ConclaveNet
import Foundation

struct LineTooLong: Error {}

/// Keeps the unfinished line.
struct LineReader {
    var unfinished: [UInt8] = []

    /// Calls `handle` with each whole line, including its newline.
    mutating func read(_ bytes: [UInt8], _ handle: ([UInt8]) throws -> Void) throws {
        var rest = bytes[...]
        while let end = rest.firstIndex(of: 10) {
            try handle(unfinished.isEmpty ? Array(rest[...end]) : exchange(&unfinished, with: []) + rest[...end])
            rest = rest[(end + 1)...]
        }
        if !rest.isEmpty { unfinished += rest }
        if unfinished.count > 1000 { throw LineTooLong() }
    }
}

func number(in line: [UInt8]) -> Int { line.dropLast().reduce(0) { $0 * 10 + Int($1) - 48 } }
func line(of number: Int) -> [UInt8] { Array("\(number)\n".utf8) }

struct Echo: ConnectionBehavior {
    typealias Message = Never
    let connection: Connection
    var lines = LineReader()

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
        try lines.read(bytes) { [connection] in try connection.send($0) }
    }
}

struct Counter: Behavior {
    enum Message { case add(Int, Reply<Int>) }
    var total = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .add(let amount, let reply):
            total += amount
            reply(total)
        }
    }
}

/// Gets each answer as a message.
struct Asking: ConnectionBehavior {
    typealias Message = Result<Int, any Error>
    let connection: Connection, counter: ActorRef<Counter.Message>
    var lines = LineReader()

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) throws {
        try lines.read(bytes) { [counter] line in context.ask(counter, { .add(number(in: line), $0) }) { $0 } }
    }

    func receive(_ total: consuming Message, _ context: borrowing Context<Message>) throws {
        try connection.send(line(of: total.get()))
    }
}

/// The handlers of a connection cannot await, so a child awaits for it, one line at a time.
struct Awaiting: ConnectionBehavior {
    let connection: Connection, counter: ActorRef<Counter.Message>
    var clerk: ActorRef<Int>?
    var lines = LineReader()

    mutating func started(_ context: borrowing Context<Int>) throws {
        clerk = try context.spawn { [counter] in Clerk(counter: counter, connection: $0) }
    }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Int>) throws {
        try lines.read(bytes) { [clerk] in clerk?.send(number(in: $0)) }
    }

    func receive(_ total: consuming Int, _ context: borrowing Context<Int>) throws {
        try connection.send(line(of: total))
    }
}

struct Clerk: AsyncBehavior {
    let counter: ActorRef<Counter.Message>, connection: ActorRef<Int>

    func receive(_ amount: consuming Int, _ context: borrowing Context<Int>) async throws {
        connection.send(try await counter.ask { [amount] in .add(amount, $0) })
    }
}

/// Awaits beside the actor. Unlike `Awaiting`, it would not keep pipelined requests in order.
struct Running: ConnectionBehavior {
    typealias Message = Result<Int, any Error>
    let connection: Connection, counter: ActorRef<Counter.Message>
    var lines = LineReader()

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) throws {
        try lines.read(bytes) { [counter] line in
            context.run({ try await counter.ask { .add(number(in: line), $0) } }) { $0 }
        }
    }

    func receive(_ total: consuming Message, _ context: borrowing Context<Message>) throws {
        try connection.send(line(of: total.get()))
    }
}

struct Member: ConnectionBehavior {
    let connection: Connection, room: Topic<[UInt8]>
    var lines = LineReader()

    func connectionOpened(_ context: borrowing Context<[UInt8]>) throws {
        room.subscribe(context.myself) { $0 }
        try connection.send(Array("welcome\n".utf8))
    }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<[UInt8]>) throws {
        try lines.read(bytes, room.publish)
    }

    func receive(_ line: consuming [UInt8], _ context: borrowing Context<[UInt8]>) throws { try connection.send(line) }
}

@main enum LineServers {
    static func main() async throws {
        let system = ActorSystem("servers")
        let socket = try Socket.listen(on: .loopback(port: 0))
        let counter = try system.spawn { Counter() }
        let room = Topic<[UInt8]>()
        switch CommandLine.arguments.last {
        case "echo": try system.spawn { Listener(on: socket) { Echo(connection: $0) } }
        case "ask": try system.spawn { Listener(on: socket) { Asking(connection: $0, counter: counter) } }
        case "await": try system.spawn { Listener(on: socket) { Awaiting(connection: $0, counter: counter) } }
        case "run": try system.spawn { Listener(on: socket) { Running(connection: $0, counter: counter) } }
        case "chat": try system.spawn { Listener(on: socket) { Member(connection: $0, room: room) } }
        default:
            print("usage: LineServers echo|ask|await|run|chat")
            exit(2)
        }
        print(socket.localAddress?.port ?? 0)
        fflush(nil)
        _ = try await system.terminated()
    }
}
