/// An actor that also accepts closures from `ActorRef.run`, each of which runs on the behaviour as one message.
///
/// ```swift
/// struct Fees: OpenBehavior {
///     var cents = 50
///
///     mutating func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) { reply(cents) }
/// }
/// ```
///
/// ```swift
/// let fees = try system.spawn("fees") { Fees() }
/// fees.run { (fees: inout Fees, context) in fees.cents = 70 }
/// ```
///
/// There is nothing to implement. Actors that do not conform have no extra cost.
public protocol OpenBehavior: Behavior {}

extension ActorRef {
    /// Runs `code` on the actor's behaviour, as one message, in order with the sender's other messages.
    ///
    /// ```swift
    /// let fees = try system.spawn("fees") { Fees() }
    /// fees.run { (fees: inout Fees, context) in fees.cents = 70 }
    /// print(try await fees.ask { $0 })  // 70
    /// ```
    ///
    /// If `code` throws, the actor fails, as it does when `receive` throws. If the actor ends before it runs the code,
    /// the code becomes a dead letter. Code does not count towards the capacity of a bounded mailbox. Code cannot
    /// travel, so it is always a dead letter if the actor lives on another server.
    ///
    /// The closure must name the type of the behaviour.
    ///
    /// - Precondition: the actor's behaviour is an `Opened`. The type of the reference does not ensure this, because
    ///   two behaviours may receive the same messages.
    public func run<Opened: OpenBehavior>(
        _ code: @escaping @Sendable (inout Opened, borrowing Context<Message>) throws -> Void
    ) where Opened.Message == Message {
        let cell = cell.resolved
        precondition(
            cell.header.pointee.runtime == Opened.self || cell.proxy != nil,
            "\(path) was sent code for a \(Opened.self), but it is a \(cell.header.pointee.runtime)"
        )
        cell.send(CodeSignal(code, cell.packBaggage()))
    }
}

/// Code that carries no data, and so is no dead letter.
final class WakeSignal<Opened: Behavior>: CodeSignal<Opened> {
    override var carriesData: Bool { false }
}

class CodeSignal<Opened: Behavior>: Signal {
    private let code: @Sendable (inout Opened, borrowing Context<Opened.Message>) throws -> Void
    private let packed: Baggage?

    init(
        _ code: @escaping @Sendable (inout Opened, borrowing Context<Opened.Message>) throws -> Void,
        _ baggage: Baggage?
    ) {
        self.code = code
        packed = baggage
    }

    override var isCode: Bool { true }

    override func run(on behavior: UnsafeMutableRawPointer, _ incarnation: IncarnationPointer) throws {
        // SAFETY: `ActorRef.run` has checked that the actor's behaviour is an `Opened`, which never changes.
        try packed.bind { try code(&behavior.assumingMemoryBound(to: Opened.self).pointee, Context(incarnation)) }
    }
}
