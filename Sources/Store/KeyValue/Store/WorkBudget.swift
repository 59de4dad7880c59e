/// Limits the work of one entry. A few bytes of log can copy a value of 16 MB, and every server repeats that work, also
/// when it replays the log.
///
/// The results of writes depend on these numbers, so all servers must use the same ones. Reads must not spend from the
/// budget, because only one server answers them.
struct WorkBudget: Sendable {
    /// An entry with at most this many costly writes never exceeds the budget.
    static let costlyWrites = 32
    /// Work up to this size is not counted. It takes about as long as any other write.
    static let freeBytes = 4 << 10
    /// What INCRBYFLOAT counts. Even a short number may expand to thousands of digits.
    static let floatBytes = 16 << 10

    private var remainingBytes = costlyWrites * KeyValueStore.valueSizeBytesLimit

    mutating func spend(bytes: Int) throws(ReplyError) {
        guard bytes > Self.freeBytes else { return }
        guard bytes <= remainingBytes else { throw .tooMuchWork }
        remainingBytes -= bytes
    }
}
