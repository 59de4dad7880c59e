import Conclave
import RaftCore

extension RaftServer {
    package typealias ExportHandler = @Sendable (Result<SnapshotExport, AdminError>) -> Void

    /// Takes a snapshot that has every command that any server acknowledged before this call, and opens its file.
    package func exportSnapshot(_ finish: @escaping ExportHandler) {
        read(
            ReadBarrier { [self] result in
                if case .failure(let error) = result { return finish(.failure(.request(error))) }
                exportSnapshot(including: status.appliedIndex, attempts: 3, finish)
            }
        )
    }

    /// Reads a chunk of an exported snapshot. See `SnapshotExports.read`.
    package func readExport(_ id: Int, at offset: Int, _ completion: EntryCompletion<[UInt8]?>) {
        snapshots.send(.readExport(id, offset: offset, completion))
    }

    /// An attempt fails if it joins an older snapshot in progress, or if the next snapshot has replaced its file.
    private func exportSnapshot(including index: LogIndex, attempts: Int, _ finish: @escaping ExportHandler) {
        guard attempts > 0 else { return finish(.failure(.refused(.snapshotFailed))) }
        takeSnapshot(
            AdminCompletion { [self] taken in
                if case .failure(let error) = taken { return finish(.failure(error)) }
                let opened = EntryCompletion<SnapshotExport?> { [self] result in
                    switch result {
                    case .success(let export?): finish(.success(export))
                    case .success(nil): exportSnapshot(including: index, attempts: attempts - 1, finish)
                    case .failure(let error): finish(.failure(.request(error)))
                    }
                }
                snapshots.send(.openExport(including: index, opened))
            }
        )
    }
}
