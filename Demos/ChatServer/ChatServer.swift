// Ten thousand long-lived connections in one process, with an actor for each. No thread waits for a connection.

import Conclave
import ConclaveDemoSupport
import ConclaveNet
import Foundation

@main
struct ChatServerDemo {
    /// Files that the process needs besides its connections.
    static let otherFiles = 100

    static func main() async throws {
        let demo = Demo(
            "chat-server",
            about: """
                ChatServer: every connection has an actor on the server. Most of them are idle most of the time. An idle
                connection costs a little memory and no thread. The clients run in a second process.
                """,
            options: ["connections": 10_000],
            hidden: ["clients-of": 0]
        )
        let wanted = demo.numbers["connections", default: 10_000]
        if let port = demo.numbers["clients-of"], port > 0 {
            return try await ClientProcess.run(wanted, connectingTo: UInt16(port))
        }
        let files = Resources.raiseFileLimit()
        let count = min(wanted, files - otherFiles)
        if count < wanted {
            print(
                "\nThis process may open \(files) files: \(count) connections have to do instead of \(wanted) (see ulimit -n)."
            )
        }
        demo.expect(count > 0, "there is room for \(count) connections")
        try await serve(count, demo)
    }

    static func serve(_ count: Int, _ demo: Demo) async throws {
        let system = ActorSystem("chat")
        let room = system.registry.group("room", of: ChatConnection.Message.self)
        let listening = try system.listen(on: .loopback(port: 0))
        guard let address = listening.localAddress else { fatalError("a listening socket has an address") }
        try system.spawn("listener", options: .permanent) {
            ChatConnection.listener(on: listening, room: room, clients: count)
        }
        print("   listening on \(address)")

        demo.part("\(count) clients connect, and say nothing")
        var changes = room.changes.events(limit: 2 * count).makeAsyncIterator()
        let clock = ContinuousClock()
        let start = clock.now
        let before = Resources.memoryBytes
        // Finishes the stream if the client process exits early, so that the loops below do not hang.
        let clients = try ChatClients(count, connectingTo: address.port) { room.changes.finish() }
        for first in stride(from: 0, to: count, by: ChatClients.burst) {
            guard await clients.send(.connect) != nil else { break }
            for _ in first..<min(first + ChatClients.burst, count) { _ = await changes.next() }
        }
        let memory = Resources.memoryBytes - before
        print("   after \((clock.now - start).text)")
        demo.expect(room.count == count, "\(count) connections are open, with an actor each")
        print(
            "   memory: \(memory / 1_024) kB more than before, \(memory / count) bytes for a connection (the kernel's not counted)"
        )

        demo.part("One of them says hello, and all receive it")
        let heard = await clients.send(.talk) ?? "the clients have ended"
        demo.expect(heard.hasPrefix("\(count) clients"), heard)

        demo.part("Half of them leave")
        let left = await clients.send(.leave)
        for _ in 0..<count / 2 { _ = await changes.next() }
        demo.expect(
            left != nil && room.count == count - count / 2,
            "their actors have ended: \(room.count) are still there"
        )

        demo.part("Shutdown")
        await system.shutdown()
        demo.expect(room.count == 0, "the room is empty, the server has ended")
        clients.end()
    }
}
