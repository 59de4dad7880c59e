import Conclave
import RaftCore

/// Where a copy of the state goes without becoming the server's snapshot, so that a backup is written only once.
///
/// If the server declines, the completion gets nil. The caller then copies a new snapshot.
enum BackupTarget: Sendable {
    /// A smaller state is declined. Its snapshot costs little, and may free a much longer log.
    static let leastBytes = 16 << 20

    case file(EntryCompletion<EncodingPass?>)
    case download(EntryCompletion<SnapshotExport?>)

    func decline() {
        switch self {
        case .file(let completion): completion.succeed(nil)
        case .download(let completion): completion.succeed(nil)
        }
    }
}

extension RaftServer {
    package typealias ExportHandler = @Sendable (Result<SnapshotExport, AdminError>) -> Void

    /// Opens a snapshot that has every command that any server acknowledged before this call.
    package func exportSnapshot(_ finish: @escaping ExportHandler) {
        read(
            ReadBarrier { [self] result in
                if case .failure(let error) = result { return finish(.failure(.request(error))) }
                let index = status.appliedIndex
                let opened = EntryCompletion<SnapshotExport?> { [self] result in
                    switch result {
                    case .success(let export?): finish(.success(export))
                    case .success(nil): exportFile(including: index, finish)
                    case .failure(let error): finish(.failure(.request(error)))
                    }
                }
                applier.send(.copyState(.download(opened)))
            }
        )
    }

    /// Reads a chunk of an exported snapshot. See `SnapshotExports.read`.
    package func readExport(_ id: Int, at offset: Int, _ completion: EntryCompletion<[UInt8]?>) {
        snapshots.send(.readExport(id, offset: offset, completion))
    }

    /// Frees the memory or the disk space of a download. Does nothing if it has ended.
    package func closeExport(_ id: Int) { snapshots.send(.closeExport(id)) }

    /// Takes a snapshot that has this applied entry, and opens its file.
    ///
    /// An attempt fails if it joins an older snapshot in progress, or if the next snapshot has replaced its file.
    func exportFile(including index: LogIndex, attempts: Int = 3, _ finish: @escaping ExportHandler) {
        guard attempts > 0 else { return finish(.failure(.refused(.snapshotFailed))) }
        takeSnapshot(
            AdminCompletion { [self] taken in
                if case .failure(let error) = taken { return finish(.failure(error)) }
                let opened = EntryCompletion<SnapshotExport?> { [self] result in
                    switch result {
                    case .success(let export?): finish(.success(export))
                    case .success(nil): exportFile(including: index, attempts: attempts - 1, finish)
                    case .failure(let error): finish(.failure(.request(error)))
                    }
                }
                snapshots.send(.openExport(including: index, opened))
            }
        )
    }
}
