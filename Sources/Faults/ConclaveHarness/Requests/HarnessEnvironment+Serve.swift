public import Conclave
import ConclaveNet
public import ConclaveRaft

extension HarnessEnvironment {
    /// Answers the lines of ``ProcessCluster/ask(_:_:timeout:)`` on the client port, until the system shuts down.
    ///
    /// ```swift
    /// try server.serve(in: system) { owner in
    ///     try await client.submit(.acquire(lock: "printer", owner: owner), timeout: .seconds(50))?.owner ?? "free"
    /// }
    /// ```
    ///
    /// Call it last, because the harness takes a server for started when this port listens.
    ///
    /// - Parameters:
    ///   - system: runs an actor for each connection.
    ///   - answer: gets one line, and returns one. Calls overlap. If it throws, the answer is `error: ` and the error.
    ///     ``ProcessCluster/request(_:_:timeout:)`` applies the error's `mayHaveTakenEffect` to the whole line. So
    ///     once a step has taken effect, throw an error of your own in place of a `NotDone`.
    /// - Throws: `SocketError` if the port is in use.
    public func serve(in system: ActorSystem, _ answer: @escaping @Sendable (String) async throws -> String) throws {
        let socket = try Socket.listen(on: .loopback(port: clientPort))
        try system.spawn("harness-requests", options: .permanent) {
            Listener(on: socket) { LineService(connection: $0, answer: answer) }
        }
    }
}

/// Answers the lines of one connection in their order.
private struct LineService: ConnectionBehavior {
    typealias Message = String

    /// A connection with more unanswered lines is closed.
    private static let maximumWaiting = 1024

    let connection: Connection
    let answer: @Sendable (String) async throws -> String
    var lines = LineBuffer(longestLineBytes: LineClient.longestLineBytes)
    /// The first one is being answered.
    var waiting: [String] = []

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<String>) {
        let wasIdle = waiting.isEmpty
        waiting += lines.append(bytes[...])
        guard !lines.hasDiscarded, waiting.count <= Self.maximumWaiting else { return context.stop() }
        if wasIdle { answerNext(context) }
    }

    mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) throws {
        let newline = UInt8(ascii: "\n")
        let bytes = Array(message.utf8)
        try connection.send(bytes.map { $0 == newline ? UInt8(ascii: " ") : $0 } + [newline])
        waiting.removeFirst()
        answerNext(context)
    }

    /// The harness closes a connection when its request has timed out. That cancels the answer.
    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<String>) {
        if failure == nil { connection.finish() } else { context.stop() }
    }

    private func answerNext(_ context: borrowing Context<String>) {
        guard let line = waiting.first else { return }
        context.run { [answer] in
            try await answer(line)
        } then: { result in
            do { return try result.get() } catch { return ErrorLine.text(of: error) }
        }
    }
}
