/// Decides whether a state and its copies fit into their part of a memory limit. A pure value.
///
/// A copy takes no memory at first. It then keeps each value that the state replaces, up to its own size.
struct CopyBudget {
    /// A figure that rises with the memory that copies keep.
    enum Reading {
        /// See `CopyCounting.replacedBytes`.
        case replaced(bytes: Int)
        /// The resident memory of the process.
        case resident(bytes: Int)

        fileprivate func bytes(besides stateBytes: Int) -> Int {
            switch self {
            case .replaced(let bytes): bytes
            case .resident(let bytes): bytes - stateBytes
            }
        }
    }

    private let limit: MemoryLimit
    /// The oldest first.
    private var copies: [(id: Int, sizeBytes: Int, firstReading: Int)] = []
    private var lastID = 0

    init(_ limit: MemoryLimit) { self.limit = limit }

    private var copiedBytes: Int { copies.reduce(0) { $0 + $1.sizeBytes } }

    /// False if the copies fit beside the largest state, even if they share nothing with it.
    var canBeExceeded: Bool { limit.stateBytes + copiedBytes > limit.stateAndCopiesBytes }

    /// Returns the id of the new copy.
    mutating func add(stateBytes: Int, _ reading: Reading) -> Int {
        lastID += 1
        copies.append((lastID, stateBytes, reading.bytes(besides: stateBytes)))
        return lastID
    }

    mutating func remove(_ id: Int) { copies.removeAll { $0.id == id } }

    /// Always true without a copy, so that every committed command is applied in the end.
    func allows(allocating bytes: Int, stateBytes: Int, _ reading: Reading) -> Bool {
        guard let oldest = copies.first else { return true }
        let keptBytes = min(max(reading.bytes(besides: stateBytes) - oldest.firstReading, 0), copiedBytes)
        return stateBytes + keptBytes + bytes <= limit.stateAndCopiesBytes
    }
}
