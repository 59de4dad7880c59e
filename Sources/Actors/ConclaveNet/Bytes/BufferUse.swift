/// Decides when a connection frees its empty buffers, so that an idle client takes little memory.
///
/// A quiet client frees them after each turn and needs no timer. A busy client keeps them for `keepTime`, and then
/// counts as quiet again.
package struct BufferUse {
    package enum Action {
        case free
        /// Keep the buffers, and reset this `BufferUse` after `keepTime`.
        case startTimer
        case keep
    }

    package static let keepTime = Duration.seconds(1)
    @inlinable static var quietTurns: Int { 16 }

    @usableFromInline var turns = 0

    package init() {}

    @inlinable package mutating func turnEnded() -> Action {
        turns += 1
        return turns < Self.quietTurns ? .free : turns == Self.quietTurns ? .startTimer : .keep
    }
}
