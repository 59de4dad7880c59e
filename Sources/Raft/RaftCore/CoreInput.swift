/// The kind of a core's input, for fault injection and checkers.
package enum CoreInput: Sendable {
    /// `RaftCore.step(_:)`.
    case message(RaftMessage)
    /// `RaftCore.persisted(_:)`.
    case persisted(PersistTicket)
    /// `RaftCore.change(_:)`.
    case change
    case other
}
