/// How far a server is from being up to date.
///
/// A server is catching up until it has applied its leader's snapshot, and all that the leader had committed at their
/// first contact. Later, it is catching up again if it lags by more than two to four election timeouts.
public struct CatchUpProgress: Hashable, Sendable {
    /// The entries that the server must still apply, at least. A snapshot may cover many of them.
    public let missingEntries: Int
    /// The size of the snapshot that the server is receiving. Zero if it receives none.
    public let snapshotBytes: Int
    /// The part of `snapshotBytes` that the server has stored.
    public let receivedBytes: Int
}

extension CatchUpProgress: CustomStringConvertible {
    /// The progress in words for people, such as `40 % of a snapshot` or `1200 entries behind`.
    public var description: String {
        if snapshotBytes == 0 { return "\(missingEntries) \(missingEntries == 1 ? "entry" : "entries") behind" }
        return "\(Int(100 * Double(receivedBytes) / Double(snapshotBytes))) % of a snapshot"
    }
}
