/// The values that an instrument carries from a sender to a handler: see `CarriedValue`.
@usableFromInline
class Baggage: @unchecked Sendable {
    // SAFETY: constant.

    /// Runs `body` with all values bound.
    @usableFromInline func bind(_ body: () throws -> Void) throws { fatalError("Baggage.bind is abstract") }
    @usableFromInline func bindAwaiting(_ body: () async throws -> Void) async throws {
        fatalError("Baggage.bindAwaiting is abstract")
    }
}

final class PackedValue<Value: Sendable>: Baggage, @unchecked Sendable {
    // SAFETY: constant.
    private let local: TaskLocal<Value?>
    private let value: Value
    private let rest: Baggage?

    init(_ local: TaskLocal<Value?>, _ value: Value, rest: Baggage?) {
        self.local = local
        self.value = value
        self.rest = rest
    }

    override func bind(_ body: () throws -> Void) throws { try local.bind(value) { try rest.bind(body) } }

    override func bindAwaiting(_ body: () async throws -> Void) async throws {
        try await local.withValue(value) { try await rest.bindAwaiting(body) }
    }
}

extension Baggage? {
    func bind(_ body: () throws -> Void) throws {
        if let self { try self.bind(body) } else { try body() }
    }

    func bindAwaiting(_ body: () async throws -> Void) async throws {
        if let self { try await self.bindAwaiting(body) } else { try await body() }
    }
}

extension ActorCell {
    /// The calling code's values. Nil if it has none, or if this actor's system carries none.
    @usableFromInline
    func packBaggage() -> Baggage? {
        guard header.pointee.isInstrumented else { return nil }
        return owningSystem._withUnsafeGuaranteedRef { $0.carriedValues.reduce(nil) { $1.pack($0) } }
    }
}

extension Behavior {
    /// Receives a message with its baggage. Without an instrument, `baggage` is a constant nil.
    @inlinable @inline(__always)
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>, with baggage: Baggage?)
        throws
    {
        guard let baggage else { return try receive(consume message, context) }
        var left: Message? = consume message
        try baggage.bind { try receive(left.take().unsafelyUnwrapped, context) }
    }
}

extension AsyncBehavior {
    @inlinable
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>, with baggage: Baggage)
        async throws
    {
        var left: Message? = consume message
        try await baggage.bindAwaiting { try await receive(left.take().unsafelyUnwrapped, context) }
    }
}
