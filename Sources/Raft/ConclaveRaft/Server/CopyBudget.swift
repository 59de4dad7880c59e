/// Decides whether a state and its copies fit into their part of a memory limit. A pure value.
///
/// A copy takes no memory at first. It then keeps each value that the state replaces, up to its own size.
struct CopyBudget {
    private let stateLimitBytes: Int
    /// For the state and what the copies keep.
    private let limitBytes: Int
    /// The oldest first.
    private var copies: [(id: Int, sizeBytes: Int, replacedBytes: Int)] = []
    private var lastID = 0

    init(_ limit: MemoryLimit, includesProgram: Bool) {
        stateLimitBytes = limit.stateBytes
        limitBytes = limit.stateAndCopiesBytes(includesProgram: includesProgram)
    }

    var isEmpty: Bool { copies.isEmpty }

    private var copiedBytes: Int { copies.reduce(0) { $0 + $1.sizeBytes } }

    /// False if the copies fit beside the largest state, even if they share nothing with it.
    var canBeExceeded: Bool { stateLimitBytes + copiedBytes > limitBytes }

    /// Returns the id of the new copy.
    mutating func add(stateBytes: Int, replacedBytes: Int) -> Int {
        lastID += 1
        copies.append((lastID, stateBytes, replacedBytes))
        return lastID
    }

    mutating func remove(_ id: Int) { copies.removeAll { $0.id == id } }

    /// Always true without a copy, so that every committed command is applied in the end.
    func allows(allocating bytes: Int, stateBytes: Int, replacedBytes: Int) -> Bool {
        guard let oldest = copies.first else { return true }
        let keptBytes = min(max(replacedBytes - oldest.replacedBytes, 0), copiedBytes)
        return stateBytes + keptBytes + bytes <= limitBytes
    }
}
