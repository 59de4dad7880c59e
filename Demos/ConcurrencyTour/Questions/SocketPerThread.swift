// Thousands of open connections in one process, with a thread, a task or an actor for each.

import Conclave
import ConclaveNet
import Foundation

extension Question {
    static let socketPerThread = Question(
        name: "socket-per-thread",
        text: "What do thousands of connections cost with a thread, a task or an actor for each?",
        heading: "Many open connections",
        measure: { size in
            // Some files are open already.
            let count = min(size.conversations, raiseFileLimit() - 100)
            let kinds = Holder.allCases
            let results = try await medians(of: kinds, rounds: 1) { try await hold(count, by: $0) }
            let units = ["kB", "µs", "µs", "µs"]
            func compared(_ column: Int) -> String {
                ranking(zip(kinds, results).map { (name: $0.name, amount: $1[column]) }, units[column])
            }
            return Finding(
                columns: [
                    "\(count) connections", "Memory for each", "Set up", "Answer, median", "Answer, 99th percentile",
                ],
                rows: zip(kinds, results).map { kind, values in
                    Finding.Row(
                        name: "With \(kind.name) for each",
                        values: zip(values, units).map { Finding.Value(amount: $0, unit: $1) }
                    )
                },
                answer: """
                    One process held \(count) connections with each of the three. Memory for each connection: \
                    \(compared(0)). Median time to an answer: \(compared(2)). 99th percentile: \(compared(3)).
                    """
            )
        },
        file: #filePath
    )
}

/// Returns the kilobytes per connection, and the microseconds to set one up and to get an answer.
private func hold(_ count: Int, by holder: Holder) async throws -> [Double] {
    let listener = try BlockingSocket.listen()
    async let held = Part.heldConnections.start(holder.rawValue, "\(listener.port)", "\(count)")
    let answers = try await onOwnThread {
        let connections = try (0..<count).map { _ in
            let connection = try listener.accept()
            _ = try time(of: connection)
            return connection
        }
        return try connections.map(time)
    }
    let costs = try await held.split(separator: " ").compactMap { Double($0) }
    return costs + [percentile(50, of: answers), percentile(99, of: answers)]
}

/// Sends a byte, and returns the microseconds until it comes back.
@Sendable private func time(of connection: BlockingSocket) throws -> Double {
    let start = ContinuousClock.now
    try connection.send(7)
    guard try connection.receive() == 7 else { throw WrongResult(description: "a connection ended without an answer") }
    return seconds(since: start) * 1e6
}

extension Part {
    /// Opens connections to a port and sends back what arrives, until the other side closes them. Returns the kilobytes
    /// used per connection, and the median time to the first reply in microseconds.
    static let heldConnections = Part(
        name: "held-connections",
        work: .alone { arguments in
            guard arguments.count == 3, let holder = Holder(rawValue: arguments[0]), let port = UInt16(arguments[1]),
                let count = Int(arguments[2])
            else { throw PartError(description: "held-connections takes a kind, a port and a number") }
            _ = raiseFileLimit()
            let hasAnswered = DispatchSemaphore(value: 0)
            let hasEnded = DispatchSemaphore(value: 0)
            let system = ActorSystem("connections")
            let before = processMemory()
            let times = try (0..<count).map { _ in
                let start = ContinuousClock.now
                try holder.connect(to: port, system, hasAnswered, hasEnded)
                hasAnswered.wait()
                return seconds(since: start) * 1e6
            }
            // Excludes reserved address space.
            let bytes = zip(processMemory(), before).dropFirst().map { $0 - $1 }.reduce(0, +)
            for _ in 0..<count { hasEnded.wait() }
            return "\(Double(bytes) / 1_000 / Double(count)) \(percentile(50, of: times))"
        }
    )
}

/// What holds a connection, and its state.
private enum Holder: String, CaseIterable {
    case thread, task, actor

    var name: String { self == .actor ? "an actor" : "a \(rawValue)" }

    /// Opens a connection. Signals `hasAnswered` after each byte and `hasEnded` at the end.
    func connect(
        to port: UInt16,
        _ system: ActorSystem,
        _ hasAnswered: DispatchSemaphore,
        _ hasEnded: DispatchSemaphore
    ) throws {
        switch self {
        case .thread:
            let socket = try BlockingSocket.connect(to: port)
            _ = try NativeThread {
                while let byte = try? socket.receive() {
                    try? socket.send(byte)
                    hasAnswered.signal()
                }
                hasEnded.signal()
            }
        case .task:
            let socket = try BlockingSocket.connect(to: port)
            let (bytes, arrived) = AsyncStream.makeStream(of: UInt8.self)
            // Dispatch watches all sockets with one thread.
            let readiness = DispatchSource.makeReadSource(fileDescriptor: socket.descriptor)
            readiness.setEventHandler {
                if let byte = try? socket.receive() { arrived.yield(byte) } else { readiness.cancel() }
            }
            readiness.setCancelHandler { arrived.finish() }
            readiness.activate()
            Task {
                for await byte in bytes {
                    try? socket.send(byte)
                    hasAnswered.signal()
                }
                hasEnded.signal()
            }
        case .actor:
            try system.connect(to: .loopback(port: port)) { connection in
                Echo(connection: connection, hasAnswered: hasAnswered, hasEnded: hasEnded)
            }
        }
    }
}

private struct Echo: ConnectionBehavior {
    typealias Message = Never
    let connection: Connection
    let hasAnswered: DispatchSemaphore
    let hasEnded: DispatchSemaphore

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
        try connection.send(bytes)
        hasAnswered.signal()
    }

    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Never>) {
        hasEnded.signal()
        context.stop()
    }
}
