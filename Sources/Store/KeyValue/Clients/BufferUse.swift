/// Decides when a connection frees its empty buffers, so that an idle client takes little memory.
///
/// A quiet client frees them after each turn and needs no timer. A busy client keeps them for `keepTime`, and then
/// counts as quiet again.
struct BufferUse {
    enum Action {
        case free
        /// Keep the buffers, and reset this `BufferUse` after `keepTime`.
        case startTimer
        case keep
    }

    static let keepTime = Duration.seconds(1)
    private static let quietTurns = 16

    private var turns = 0

    mutating func turnEnded() -> Action {
        turns += 1
        return turns < Self.quietTurns ? .free : turns == Self.quietTurns ? .startTimer : .keep
    }
}
