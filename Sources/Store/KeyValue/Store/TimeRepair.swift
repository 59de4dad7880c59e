/// The write that makes the store's time count as the time of day again.
///
/// The store's time cannot go back: entries with later stamps may already be on their way. So the repair records how
/// far that time is ahead, and absolute deadlines are converted from then on. Keys keep their remaining time.
///
/// It is alone in its batch. Its field is a string of 8 bytes: the leader's time of day in Unix milliseconds.
enum TimeRepair {
    /// The first `machineVersion` of the store with this write.
    static let version = 1
    static let batch = WriteBatch([.repairTime(timeOfDay: 0)])

    private static let fieldOffset = 1 + BatchStamp.sizeBytes + 2

    static func isBatch(_ bytes: some RandomAccessCollection<UInt8>) -> Bool {
        bytes.count == fieldOffset + 8 && WriteBatch.firstCode(of: bytes) == .repairTime
    }

    static func stamp(_ batch: UnsafeMutableRawBufferPointer, timeOfDay: UnixMilliseconds) {
        let time = max(0, min(timeOfDay, BatchStamp.latestTime))
        batch.storeBytes(of: time.littleEndian, toByteOffset: fieldOffset, as: Int64.self)
    }

    static func field(_ timeOfDay: UnixMilliseconds) -> Bytes {
        withUnsafeBytes(of: timeOfDay.littleEndian) { Bytes($0) }
    }

    static func timeOfDay(in field: Bytes) throws(WriteBatchError) -> UnixMilliseconds {
        guard field.count == 8 else { throw .invalidNumber }
        let time = field.withUnsafeBytes { $0.number(Int64.self, at: 0) }
        guard (0...BatchStamp.latestTime).contains(time) else { throw .invalidNumber }
        return time
    }
}
