// The clients run in a second process, so that they do not count toward the server's memory.

import Conclave
import ConclaveDemoSupport
import ConclaveNet
import Foundation

/// A process with many clients. It reads one command per line from its standard input.
final class ChatClients {
    /// A command. The process answers with one line when it is done.
    enum Order: String {
        /// The next `burst` clients begin to connect.
        case connect
        /// The first client says hello. Done when all have received it.
        case talk
        /// Half of the clients disconnect.
        case leave
    }

    /// Fits into the kernel's listen backlog. If that overflows, a client that says nothing may believe that it is
    /// connected, although the server never gets its connection.
    static let burst = 100

    private let process = Process()
    private let orders = Pipe()
    private let answers = Pipe()

    /// Starts the process. Its clients will connect to `port`. Calls `onEnd` when the process has ended.
    init(_ count: Int, connectingTo port: UInt16, onEnd: @escaping @Sendable () -> Void) throws {
        process.executableURL = Bundle.main.executableURL
        process.arguments = ["--connections", "\(count)", "--clients-of", "\(port)"]
        process.standardInput = orders
        process.standardOutput = answers
        process.terminationHandler = { _ in onEnd() }
        try process.run()
    }

    /// Sends a command and returns the answer, or nil if the process has ended.
    func send(_ order: Order) async -> String? {
        orders.fileHandleForWriting.write(Data("\(order.rawValue)\n".utf8))
        let output = answers.fileHandleForReading
        return await withCheckedContinuation { answered in
            Thread {
                let line = String(decoding: output.availableData, as: UTF8.self)
                answered.resume(returning: line.isEmpty ? nil : line.trimmingCharacters(in: .newlines))
            }.start()
        }
    }

    /// Ends the process, which closes all connections.
    func end() {
        try? orders.fileHandleForWriting.close()
        process.waitUntilExit()
    }
}

/// The code of the second process.
struct ClientProcess {
    private let system = ActorSystem("clients")
    private var clients: [ActorRef<String>] = []
    /// Lines that the clients have received, and nil for each connection that was lost.
    private let heard: AsyncStream<String?>
    private let hear: AsyncStream<String?>.Continuation

    private init() { (heard, hear) = AsyncStream.makeStream() }

    static func run(_ count: Int, connectingTo port: UInt16) async throws {
        var process = ClientProcess()
        _ = Resources.raiseFileLimit()
        while let line = readLine(), let order = ChatClients.Order(rawValue: line) {
            switch order {
            case .connect:
                for _ in 0..<min(ChatClients.burst, count - process.clients.count) {
                    let client = try process.system.connect(to: .loopback(port: port)) { [hear = process.hear] in
                        Client(connection: $0, hear: hear)
                    }
                    process.clients.append(client)
                }
                print("connecting")
            case .talk: print(await process.talk())
            case .leave:
                for client in process.clients.suffix(count / 2) { process.system.stop(client) }
                print("left")
            }
            fflush(nil)
        }
    }

    /// Returns how many clients received the line, and how long it took.
    private func talk() async -> String {
        let clock = ContinuousClock()
        let start = clock.now
        let hello = "client 1: hello, everyone"
        clients[0].send(hello)
        var received = 0
        var lost = 0
        for await line in heard {
            if line == hello { received += 1 } else { lost += 1 }
            if received + lost == clients.count { break }
        }
        return "\(received) clients heard it within \((clock.now - start).text)"
    }
}

/// The client's end of a connection. Sends the lines that it is told to say.
private struct Client: ConnectionBehavior {
    let connection: Connection
    let hear: AsyncStream<String?>.Continuation

    func started(_ context: borrowing Context<String>) { connection.framing = .lines(limitBytes: 1_000) }

    func receive(_ line: consuming String, _ context: borrowing Context<String>) throws {
        try connection.sendFrame(Array(line.utf8))
    }

    func bytesReceived(_ line: [UInt8], _ context: borrowing Context<String>) {
        hear.yield(String(decoding: line, as: UTF8.self))
    }

    func inputEnded(_ failure: SocketError?, _ context: borrowing Context<String>) {
        hear.yield(nil)
        context.stop()
    }
}
