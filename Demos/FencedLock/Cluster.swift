import Conclave
import ConclaveNet

/// Just enough of a Redis client for this demo: one connection per request, and replies as lines of the protocol.
struct Cluster {
    let system: ActorSystem
    let ports: [UInt16]

    /// Sends commands to one server, by default a random one. Nil if a reply is missing or is an error.
    func send(_ commands: [String], to port: UInt16? = nil) async throws -> [String]? {
        guard let port = port ?? ports.randomElement() else { return nil }
        let (chunks, replies) = AsyncStream.makeStream(of: [UInt8].self)
        let text = (commands + ["ECHO end", "QUIT"]).map { $0 + "\r\n" }.joined()
        do {
            try system.connect(to: .loopback(port: port)) { Request(connection: $0, text: text, replies: replies) }
        } catch is SocketError {
            return nil
        }
        var bytes: [UInt8] = []
        for await chunk in chunks { bytes += chunk }
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\r\n").map(String.init)
        guard lines.suffix(3) == ["$3", "end", "+OK"], !lines.contains(where: { $0.hasPrefix("-") }) else { return nil }
        return lines.dropLast(3)
    }

    /// Sends a command until a server answers. The command must be safe to repeat.
    func insist(_ command: String) async throws -> [String] {
        try await retry("an answer to \(command)") { try await send([command]) }
    }

    /// The leader's process id. Nil if no server says that it leads.
    func leaderProcess() async throws -> Int32? {
        let field = "process_id:"
        for port in ports {
            guard let info = try await send(["INFO"], to: port), info.contains("raft_role:leader") else { continue }
            return info.first { $0.hasPrefix(field) }.flatMap { Int32($0.dropFirst(field.count)) }
        }
        return nil
    }
}

struct TimedOut: Error, CustomStringConvertible {
    let description: String
}

/// Repeats an attempt until it returns a value, for at most three minutes.
func retry<Value>(_ goal: String, _ attempt: () async throws -> Value?) async throws -> Value {
    let deadline = ContinuousClock.now + .seconds(180)
    while ContinuousClock.now < deadline {
        if let value = try await attempt() { return value }
        try await Task.sleep(for: .milliseconds(50))
    }
    throw TimedOut(description: "timed out waiting for \(goal). Check the cluster with 'conclave health'")
}

private struct Request: ConnectionBehavior {
    enum Message { case timeout }

    let connection: Connection
    let text: String
    let replies: AsyncStream<[UInt8]>.Continuation

    mutating func started(_ context: borrowing Context<Message>) throws {
        try connection.send(Array(text.utf8))
        context.after(.seconds(20), send: .timeout)
    }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) { replies.yield(bytes) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) { context.stop() }

    /// The caller retries if the server is down.
    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) { context.stop() }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { replies.finish() }
}
