public import Conclave

/// What ``ConnectionBehavior`` and ``AsyncConnectionBehavior`` share. Your types conform to one of those two.
public protocol ConnectionActorBehavior: ActorBehavior {
    /// The connection that this behaviour was made for.
    var connection: Connection { get }

    /// Makes the connection of the actor that is starting. Do not implement it yourself.
    static func makeConnection(_ setup: ConnectionSetup) throws -> Connection
}

// The default hooks are generic: see `ConnectionHookForms`.
extension ConnectionActorBehavior {
    /// Does nothing.
    public mutating func connectionOpened<Received>(_ context: borrowing Context<Received>) throws {}

    /// Ends the actor once it has the results of `Context.ask` and `Context.run`, and its output is sent.
    ///
    /// That wait has no time limit. A `Context.subscribe` is not awaited, and ends with the actor.
    ///
    /// After a loss, the actor ends at once. The actor of an outgoing connection fails after a loss or a bad frame.
    public mutating func inputEnded<Received>(_ failure: SocketError?, _ context: borrowing Context<Received>) throws {
        guard let failure, failure.framingError == nil else {
            return connection.resource.driver.withLock { $0.endAfterAnswers() }
        }
        context.stop()
        let progress = context.progress
        if let failure = connection.resource.driver.withLock({ $0.endAfterLoss(progress) }) { throw failure }
    }

    /// Does nothing.
    public mutating func outputDrained<Received>(_ context: borrowing Context<Received>) throws {}

    /// Ends the actor. The actor of an outgoing connection fails.
    public mutating func outputFailed<Received>(_ failure: SocketError, _ context: borrowing Context<Received>) throws {
        connection.resource.driver.withLock { $0.request(.failureUnhandled) }
    }
}

extension ConnectionActorBehavior where Message == Never {
    /// Never called.
    public mutating func receive(_ message: consuming Never, _ context: borrowing Context<Never>) {}
}

/// How a listener or `connect` opens a connection. Do not use it yourself.
public struct ConnectionSetup {
    fileprivate let makeDriver: (ResourceOwner) throws -> ConnectionDriver

    func make(for owner: ResourceOwner) throws -> ConnectionResource {
        ConnectionResource(try makeDriver(owner), owner)
    }
}

extension ConnectionActorBehavior {
    /// Makes the connection of the actor that is starting. Call it in the closure that makes the behaviour.
    static func makeConnection(_ makeDriver: @escaping (ResourceOwner) throws -> ConnectionDriver) throws -> Connection
    {
        let connection = try makeConnection(ConnectionSetup(makeDriver: makeDriver))
        connection.resource.driver.withLock { $0.requestTurn() }
        return connection
    }
}
