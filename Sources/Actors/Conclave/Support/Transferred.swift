/// A value without other references: it was sent, and is passed on or returned to its sender.
@usableFromInline
struct Transferred<Value>: @unchecked Sendable {
    // SAFETY: made from a value that was sent, and read once.
    @usableFromInline let value: Value
    @inlinable init(_ value: Value) { self.value = value }
}
