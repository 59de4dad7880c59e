import RaftCore

/// The file `LOST`: exists while `RaftHardState.lost` is set (rule P34).
///
/// It is separate from the log's batches, so that it outlives segments and snapshots. It is durable before any
/// entry that is appended after it.
enum LossFile {
    static let name = "LOST"
    private static let temporaryName = "LOST.tmp"
    private static let maximumSizeBytes = 256
    private static let title = "conclave lost entries, format 1"

    /// Returns nil if there is no file. A damaged file still proves that something was lost, but not how much. The
    /// result is then the highest possible index, in the given `term`.
    static func read(_ disk: any Disk, among names: [String], term: Term) throws(DiskError) -> LogPosition? {
        guard names.contains(name) else { return nil }
        let text = try disk.text(of: name, maximumSizeBytes: maximumSizeBytes)
        return decode(text) ?? LogPosition(index: LogIndex(UInt64(Int64.max)), term: term)
    }

    /// Writes the file, or removes it if `lost` is nil. Durable when it returns.
    static func write(_ lost: LogPosition?, _ disk: any Disk) throws(DiskError) {
        guard let lost else {
            do { try disk.remove(name) } catch {
                // An earlier attempt may have removed the file, but failed to sync the directory.
                guard error.cause == .notFound else { throw error }
            }
            return try disk.syncDirectory()
        }
        try disk.replaceText(of: name, with: encode(lost), by: temporaryName)
    }

    static func encode(_ lost: LogPosition) -> String {
        "\(title)\nindex \(lost.index.rawValue)\nterm \(lost.term.rawValue)\n".withChecksumLine()
    }

    static func decode(_ text: String) -> LogPosition? {
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        guard lines.count == 5, lines[1].hasPrefix("index "), lines[2].hasPrefix("term "),
            let index = UInt64(lines[1].dropFirst(6)), let term = UInt64(lines[2].dropFirst(5))
        else { return nil }
        let lost = LogPosition(index: LogIndex(index), term: Term(term))
        return encode(lost) == text ? lost : nil
    }
}
