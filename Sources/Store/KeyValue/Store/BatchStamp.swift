/// What the leader writes into a batch when it appends it. It gives all servers the same time and the same limit.
///
/// Layout, little endian: the time (8), then the limit in MiB (4). 0 means no limit.
struct BatchStamp: Hashable, Sendable {
    static let sizeBytes = 12
    /// A time in the year 10889. Later stamps are invalid, so that sums of times cannot overflow.
    static let latestTime: UnixMilliseconds = 1 << 48

    var time: UnixMilliseconds
    /// The leader's limit for the state. Rounded down to whole MiB in the log.
    var memoryLimitBytes: Int?

    /// Does nothing to a batch of version 1, which has no space for a stamp.
    func write(into batch: UnsafeMutableRawBufferPointer) {
        guard batch.count > Self.sizeBytes, batch[0] == WriteBatch.version else { return }
        let limit = UInt32(clamping: (memoryLimitBytes ?? 0) >> 20)
        batch.storeBytes(of: max(0, min(time, Self.latestTime)).littleEndian, toByteOffset: 1, as: Int64.self)
        batch.storeBytes(of: limit.littleEndian, toByteOffset: 9, as: UInt32.self)
    }
}

extension BatchStamp {
    init(of batch: Bytes) throws(WriteBatchError) {
        guard batch.count > Self.sizeBytes else { throw .truncated }
        time = Int64(littleEndian: batch.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 1, as: Int64.self) })
        guard (0...Self.latestTime).contains(time) else { throw .invalidNumber }
        let limit = UInt32(littleEndian: batch.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 9, as: UInt32.self) })
        memoryLimitBytes = limit == 0 ? nil : Int(limit) << 20
    }
}
