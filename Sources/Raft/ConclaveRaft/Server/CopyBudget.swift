/// Decides whether a command must wait for the memory that copies of the state keep. A pure value.
///
/// A copy takes no memory at first. It then keeps each value that the state replaces, up to its own size. The state and
/// these values have a share of the limit. Beyond the share, the resident memory decides.
///
/// The share is `MemoryLimit.stateAndCopiesBytes`. The free memory is 31/32 of the limit, less the resident memory and
/// what the command allocates. Its last eighth of the limit is a reserve for the log. A command beyond the share:
///
/// - is applied if more than the reserve is free;
/// - otherwise waits for `reserveWait`, after which commands may use the reserve until no copy is left. That keeps the
///   reserve for the log if the disk is fast, and makes no request time out if it is slow;
/// - waits until a copy is freed if no memory is free, or none is measured, as in a simulation.
///
/// With a limit of 1 GiB, the share is 680 MiB in the store and 768 MiB in an actor cluster. A command beyond it waits
/// once from 864 MiB of resident memory on, and until a copy is freed from 992 MiB on.
struct CopyBudget {
    enum Wait {
        /// Until a copy is freed, or until `reserveWaitEnded`.
        case bounded
        case untilFreed
    }

    /// The last free memory below the limit. The log may need it, because it grows even while commands wait.
    private enum Reserve { case closed, awaited, open }

    private let limit: MemoryLimit
    /// The memory for the state and for the old values that its copies keep.
    private let shareBytes: Int
    private var reserve = Reserve.closed
    /// Whether `waitBeyondShare` has let a command pass, since there last was no copy.
    private(set) var hasExceededShare = false
    /// The oldest first.
    private var copies: [(id: Int, sizeBytes: Int, replacedBytes: Int)] = []
    private var lastID = 0

    init(_ limit: MemoryLimit, includesProgram: Bool) {
        self.limit = limit
        shareBytes = limit.stateAndCopiesBytes(includesProgram: includesProgram)
    }

    /// The length of a bounded wait. It leaves a request most of its time.
    static func reserveWait(requestTimeout: Duration) -> Duration { min(requestTimeout / 5, .seconds(1)) }

    var isEmpty: Bool { copies.isEmpty }

    private var copiedBytes: Int { copies.reduce(0) { $0 + $1.sizeBytes } }

    /// False if the copies fit beside the largest state, even if they share nothing with it.
    var canBeExceeded: Bool { limit.stateBytes + copiedBytes > shareBytes }

    /// Returns the id of the new copy.
    mutating func add(stateBytes: Int, replacedBytes: Int) -> Int {
        lastID += 1
        copies.append((lastID, stateBytes, replacedBytes))
        return lastID
    }

    mutating func remove(_ id: Int) {
        copies.removeAll { $0.id == id }
        guard isEmpty else { return }
        reserve = .closed
        hasExceededShare = false
    }

    /// Whether a command fits into the share. Always true without a copy, so that each command is applied in the end.
    func allows(allocating bytes: Int, stateBytes: Int, replacedBytes: Int) -> Bool {
        guard let oldest = copies.first else { return true }
        let keptBytes = min(max(replacedBytes - oldest.replacedBytes, 0), copiedBytes)
        return stateBytes + keptBytes + bytes <= shareBytes
    }

    /// How long a command waits that does not fit into the share. Nil if it is applied now.
    ///
    /// - Parameter residentBytes: without it, the share is the limit. If the limit excludes the program, this figure is
    ///   too high, so a command that passes still fits.
    mutating func waitBeyondShare(allocating bytes: Int, residentBytes: Int?) -> Wait? {
        guard let residentBytes else { return .untilFreed }
        // Other threads allocate too, and `bytes` is an estimate.
        let slackBytes = limit.totalBytes / 32
        let freeBytes = limit.totalBytes - slackBytes - residentBytes - bytes
        guard freeBytes >= 0 else { return .untilFreed }
        guard freeBytes > limit.logBytes || reserve == .open else {
            reserve = .awaited
            return .bounded
        }
        hasExceededShare = true
        return nil
    }

    /// Lets commands use the reserve until no copy is left. Does nothing if no command has waited for these copies.
    mutating func reserveWaitEnded() { if reserve == .awaited { reserve = .open } }
}
