public import Conclave

/// A ``ConnectionBehavior`` whose handlers and hooks may await.
///
/// ```swift
/// struct Tally: AsyncConnectionBehavior {
///     typealias Message = Never
///     let connection: Connection
///     let counter: ActorRef<Reply<Int>>
///
///     func started(_ context: borrowing Context<Never>) { connection.framing = .lines(limitBytes: 1000) }
///
///     func bytesReceived(_ line: [UInt8], _ context: borrowing Context<Never>) async throws {
///         let count = try await counter.ask { $0 }
///         try connection.sendFrame(Array("\(count)".utf8))
///     }
/// }
/// ```
///
/// While a handler awaits, the connection's input and the actor's messages wait, but its output leaves. Neither the end
/// of the input nor a loss cancels the handler: their hooks run after it. A stop treats it as in any `AsyncBehavior`.
public protocol AsyncConnectionBehavior: ConnectionActorBehavior, AsyncBehavior, SendableMetatype {
    /// The messages that this actor takes.
    associatedtype Message

    /// Like ``ConnectionBehavior/connectionOpened(_:)``.
    mutating func connectionOpened(_ context: borrowing Context<Message>) async throws

    /// Like ``ConnectionBehavior/bytesReceived(_:_:)``.
    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) async throws

    /// Like ``ConnectionBehavior/inputEnded(_:_:)``.
    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) async throws

    /// Like ``ConnectionBehavior/outputDrained(_:)``.
    mutating func outputDrained(_ context: borrowing Context<Message>) async throws

    /// Like ``ConnectionBehavior/outputFailed(_:_:)``.
    mutating func outputFailed(_ failure: SocketError, _ context: borrowing Context<Message>) async throws
}

extension AsyncConnectionBehavior {
    /// Makes the connection of the actor that is starting.
    public static func makeConnection(_ setup: ConnectionSetup) throws -> Connection {
        try Connection(
            ResourceOwner.attach(
                awaitingTurn: { (behavior: inout Self, context) in try await behavior.takeTurn(context) },
                setup.make
            )
        )
    }

    /// Reads, calls the behaviour, and writes what it has sent.
    private mutating func takeTurn(_ context: borrowing Context<Message>) async throws {
        let resource = connection.resource
        resource.driver.withLock { $0.beginTurn() }
        do {
            while let hook = try resource.nextHook(context) {
                switch hook {
                case .connectionOpened: try await connectionOpened(context)
                case .bytesReceived(let bytes): try await bytesReceived(bytes, context)
                case .inputEnded(let failure): try await inputEnded(failure, context)
                case .outputDrained: try await outputDrained(context)
                case .outputFailed(let failure): try await outputFailed(failure, context)
                }
            }
        } catch {
            resource.driver.withLock { $0.interruptTurn() }
            throw error
        }
    }
}
