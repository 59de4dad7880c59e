/// The limits of reads and indexes. No command's result depends on them.
enum ReadLimit {
    /// The maximum number of indexes on one server.
    static let indexes = 64
    static let fields = 4
    /// The maximum size of text in a query. An entry keeps one byte more, so longer text still compares correctly with
    /// that.
    static let textBytes = 255
    /// The maximum number of entries of one key in one index.
    static let entries = 10_000
    /// The maximum number of keys of one page, and of one read.
    static let keys = 1000
    /// The entries that a page skips while it holds the lock that the applier needs.
    static let skippedEntries = 2048
    /// The reads that wait on one server.
    static let waiting = 10_000
    static let decodedBytes = 16 << 20
}
