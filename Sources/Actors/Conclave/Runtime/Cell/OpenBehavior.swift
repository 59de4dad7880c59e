/// An actor that also accepts closures from `ActorRef.run`, each of which runs on the behaviour as one message.
///
/// ```swift
/// struct Fees: OpenBehavior {
///     var cents = 50
///
///     mutating func receive(_ reply: Reply<Int>, _ context: borrowing Context<Reply<Int>>) { reply(cents) }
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
    @inlinable
    public func run<Opened: OpenBehavior>(
        _ code: @escaping @Sendable (inout Opened, borrowing Context<Message>) throws -> Void
    ) where Opened.Message == Message {
        cell.send(CodeSignal.erase(code), for: Opened.self)
    }
}

extension ActorCell {
    @usableFromInline
    func send(_ code: @escaping CodeSignal.Code, for behavior: Any.Type) {
        let cell = resolved
        precondition(
            cell.header.pointee.runtime == behavior || cell.proxy != nil,
            "\(path) was sent code for a \(behavior), but it is a \(cell.header.pointee.runtime)"
        )
        cell.send(CodeSignal(code, cell.packBaggage()))
    }
}

/// Code that carries no data, and so is no dead letter.
final class WakeSignal: CodeSignal {
    override var carriesData: Bool { false }
}

/// Not generic, so that making one looks up no metadata.
@usableFromInline
class CodeSignal: Signal {
    @usableFromInline typealias Code = @Sendable (UnsafeMutableRawPointer, IncarnationPointer) throws -> Void

    private let code: Code
    private let packed: Baggage?

    init(_ code: @escaping Code, _ baggage: Baggage?) {
        self.code = code
        packed = baggage
    }

    /// SAFETY: the sender checks that the actor's behaviour is an `Opened`, which never changes.
    @inlinable @inline(__always)
    static func erase<Opened: Behavior>(
        _ code: @escaping @Sendable (inout Opened, borrowing Context<Opened.Message>) throws -> Void
    ) -> Code {
        { try code(&$0.assumingMemoryBound(to: Opened.self).pointee, Context($1)) }
    }

    @usableFromInline override var isCode: Bool { true }

    @usableFromInline
    override func run(on behavior: UnsafeMutableRawPointer, _ incarnation: IncarnationPointer) throws {
        try packed.bind { try code(behavior, incarnation) }
    }
}
