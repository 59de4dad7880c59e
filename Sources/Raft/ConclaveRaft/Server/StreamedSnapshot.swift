import ConclaveRaftLog

/// The bytes of a snapshot file that is never stored. They are encoded from a copy of the state while a client reads.
///
/// The copy must be a value, whose job needs no release, and must give the same bytes each time. Otherwise the
/// client finds wrong checksums.
final class StreamedSnapshot {
    /// The state has given fewer bytes than before.
    struct EndedEarly: Error {}

    let job: SnapshotJob
    let info: SnapshotInfo
    private let cluster: ClusterID
    private var pass: EncodingPass?
    /// The last chunk of `pass`, which a client may ask for again.
    private var last: (offset: Int, bytes: [UInt8]) = (0, [])

    init(_ job: SnapshotJob, of cluster: ClusterID, info: SnapshotInfo) {
        self.job = job
        self.cluster = cluster
        self.info = info
    }

    deinit { pass?.cancel() }

    /// Returns at least one byte, and at most a chunk. An offset before the last chunk repeats the encoding.
    ///
    /// After an error, this must not be called again.
    func chunk(at offset: Int) throws -> [UInt8] {
        if offset < last.offset {
            pass.take()?.cancel()
            last = (0, [])
        }
        let pass = try pass ?? EncodingPass(job, of: cluster)
        self.pass = pass
        while offset >= last.offset + last.bytes.count {
            last.offset += last.bytes.count
            guard let bytes = try pass.next() else { throw EndedEarly() }
            last.bytes = bytes
        }
        return Array(last.bytes[(offset - last.offset)...])
    }
}
