package import ConclaveRaftLog
import ConclaveSystem
import Dispatch
public import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension RaftNode {
    /// Checks whether this node can answer a query and keep a command. Takes at most 2 s, and writes nothing.
    ///
    /// ```swift
    /// print(await node.checkHealth())
    /// ```
    ///
    /// A healthy node is a member that reaches its leader, has caught up, and has its files, disk space and memory.
    /// Its state machine is not too busy to answer, and its snapshots do not fail.
    public func checkHealth() async -> RaftHealth {
        await withCheckedContinuation { continuation in server.checkHealth { continuation.resume(returning: $0) } }
    }

    /// Checks whether this node should get requests: for a load balancer, and between the restarts of an upgrade.
    ///
    /// ```swift
    /// print(await node.checkReadiness() ? "200 OK" : "503 Service Unavailable")
    /// ```
    ///
    /// Like ``checkHealth()``, but a node passes if its snapshots fail, or its memory or disk is nearly full. These
    /// problems affect all nodes at once, and the command that ends them must still reach a node.
    public func checkReadiness() async -> Bool {
        await withCheckedContinuation { continuation in server.checkReadiness { continuation.resume(returning: $0) } }
    }

    /// Takes a snapshot now, so that the node can compact its log.
    ///
    /// - Throws: `RaftNodeError` if the snapshot cannot be written; `NotDone` if the node has stopped.
    public func takeSnapshot() async throws {
        try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
            server.takeSnapshot(AdminCompletion { [server] in continuation.resume(with: $0.mapError(server.explain)) })
        }
    }

    /// The machine's `contentHash` and the last entry that it has applied. Nodes at the same index have the same hash.
    ///
    /// ```swift
    /// if let content = await node.contentHash() { print("hash \(content.hash) at \(content.index)") }
    /// ```
    ///
    /// - Returns: nil if the machine has no hash, its `prepareSnapshot` throws, or the node has stopped.
    public func contentHash() async -> (index: LogIndex, hash: UInt64)? {
        let state: StateHash? = await withCheckedContinuation { continuation in
            server.hashState(StateHashCompletion { continuation.resume(returning: $0) })
        }
        guard let state, let hash = state.hash else { return nil }
        return (state.last.index, hash)
    }

    /// Saves the state to a file, with every command that any node acknowledged before the call.
    ///
    /// ```swift
    /// try await node.saveBackup(to: "scores.backup")
    /// ```
    ///
    /// The cluster keeps running. The file is replaced only by a complete, checked and synced backup, which only its
    /// owner can read. A backup of another cluster, or one with later data, is replaced only with `isForced`. See
    /// `RaftStorage.restore(backup:cluster:id:isForced:)`.
    ///
    /// - Parameters:
    ///   - path: a regular file or a new name, in a directory that exists.
    ///   - isForced: whether to replace such a backup too. Force only the first backup after a restore. A forced
    ///     nightly backup destroys the good one after a lost disk.
    ///   - timeout: how long to keep asking for a leader's confirmation that this node is up to date.
    /// - Returns: the last entry in the backup.
    /// - Throws: `NotDone` without that confirmation; `RaftNodeError` if the snapshot or the file cannot be written;
    ///   `CancellationError`.
    @discardableResult
    public func saveBackup(to path: String, isForced: Bool = false, timeout: Duration = .seconds(10)) async throws
        -> LogIndex
    {
        try await server.saveBackup(to: path, isForced: isForced, timeout: timeout)
    }
}

extension RaftServer {
    /// See `RaftNode.saveBackup`.
    package func saveBackup(to path: String, isForced: Bool, timeout: Duration) async throws -> LogIndex {
        let file = try await offWorkers { try PartialBackup(replacing: path, isForced: isForced) }
        do { return try await save(to: file, until: .now + timeout) } catch {
            try await offWorkers { file.discard() }
            throw error
        }
    }

    private func save(to file: PartialBackup, until deadline: ContinuousClock.Instant) async throws -> LogIndex {
        try await confirmState(until: deadline)
        let sizeBytes = try await copyState { try file.write($0, at: $1) }
        return try await offWorkers { try file.finish(sizeBytes: sizeBytes) }
    }

    /// Writes a snapshot file with all applied entries, and returns its size. The server never waits for `write`.
    ///
    /// - Parameter write: takes a chunk and its offset. It may start again at zero, with a file of another size.
    func copyState(_ write: @escaping @Sendable ([UInt8], Int) throws -> Void) async throws -> Int {
        if let sizeBytes = try await copyFromMemory(write) { return sizeBytes }
        return try await copyNewSnapshot(write)
    }

    /// Returns when this server has applied every command that any server acknowledged before the call.
    private func confirmState(until deadline: ContinuousClock.Instant) async throws {
        while true {
            let result: Result<Void, RaftError> = await withCheckedContinuation { continuation in
                read(ReadBarrier { continuation.resume(returning: $0) })
            }
            guard case .failure(let error) = result else { return }
            guard error != .serverStopped, .now < deadline else { throw explain(.request(error)) }
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    /// Returns nil if the server declines or cancels the copy, or the machine fails. A snapshot then reports any error.
    private func copyFromMemory(_ write: @escaping @Sendable ([UInt8], Int) throws -> Void) async throws -> Int? {
        try Task.checkCancellation()
        let opened: Result<EncodingPass?, RaftError> = await withCheckedContinuation { continuation in
            applier.send(.copyState(.file(EntryCompletion { continuation.resume(returning: $0) })))
        }
        guard case .success(let pass?) = opened else { return nil }
        defer { pass.cancel() }
        var offset = 0
        while true {
            try Task.checkCancellation()
            let next: Result<[UInt8]?, any Error> = try await offWorkers { Result { try pass.next() } }
            guard case .success(let chunk) = next else { return nil }
            guard let chunk else { return offset }
            try await offWorkers { [offset] in try write(chunk, offset) }
            offset += chunk.count
        }
    }

    private func copyNewSnapshot(_ write: @escaping @Sendable ([UInt8], Int) throws -> Void) async throws -> Int {
        let opened: Result<SnapshotExport, AdminError> = await withCheckedContinuation { continuation in
            exportFile(including: status.appliedIndex) { continuation.resume(returning: $0) }
        }
        let export = try opened.mapError(explain).get()
        defer { closeExport(export.id) }
        var offset = 0
        while offset < export.sizeBytes {
            try Task.checkCancellation()
            let read: Result<[UInt8]?, RaftError> = await withCheckedContinuation { continuation in
                readExport(export.id, at: offset, EntryCompletion { continuation.resume(returning: $0) })
            }
            guard case .success(let chunk?) = read, !chunk.isEmpty else {
                throw RaftNodeError(.storage, Unusable("the node cannot read its snapshot any more. Try again"))
            }
            try await offWorkers { [offset] in try write(chunk, offset) }
            offset += chunk.count
        }
        return offset
    }

    /// Runs file operations on a thread that may block.
    private func offWorkers<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            DispatchQueue(label: "conclave.backup").async {
                continuation.resume(with: Result(catching: body).mapError { RaftNodeError(.storage, $0) })
            }
        }
    }
}

extension RaftServer {
    /// The public error for a snapshot that was not taken.
    fileprivate func explain(_ error: AdminError) -> any Error {
        switch error {
        case .refused(let refusal):
            RaftNodeError(.storage, Unusable("\(refusal)" + (status.current.snapshotFailure.map { ": \($0)" } ?? "")))
        case .request(.notDone(.overloaded)): NotDone(.overloaded)
        case .request: NotDone(.noLeader)
        }
    }
}

/// A backup under a temporary name.
private final class PartialBackup: Sendable {
    private let disk: PosixDisk
    private let file: PartialFile
    private let path: String
    private let name: String
    private let isForced: Bool

    init(replacing path: String, isForced: Bool) throws {
        let kind = (try? FileManager.default.attributesOfItem(atPath: path))?[.type] as? FileAttributeType
        if let kind, kind != .typeRegular {
            throw Unusable("\(path) is not a regular file. Pass the name of a file")
        }
        (disk, name) = try PosixDisk.containing(path, opensReadOnly: false)
        do { file = try PartialFile(for: path) } catch { throw Unusable("\(path) cannot be created: \(error)") }
        self.path = path
        self.isForced = isForced
    }

    func discard() { file.discard() }

    func write(_ chunk: [UInt8], at offset: Int) throws {
        do { try chunk.withUnsafeBytes { try file.descriptor.writeAll($0, at: offset) } } catch {
            throw Unusable("\(path) cannot be written: \(error)")
        }
    }

    func finish(sizeBytes: Int) throws -> LogIndex {
        // A first attempt may have written more.
        try file.descriptor.resize(to: sizeBytes)
        try file.descriptor.sync()
        let (readOnlyDisk, partialName) = try PosixDisk.containing(file.path, opensReadOnly: true)
        let reader = try SnapshotReader(copy: partialName, on: disk)
        try reader.verify()
        if !isForced, let rejectionReason = reader.rejectionReason(toReplacing: name, on: readOnlyDisk) {
            throw Unusable("\(path) \(rejectionReason). It is kept. Pass another name, or isForced to replace it")
        }
        try disk.rename(partialName, to: name)
        try disk.syncDirectory()
        return reader.info.position.index
    }
}

extension PosixDisk {
    /// Opens the directory of a file, and returns the file's name in it.
    package static func containing(_ path: String, opensReadOnly: Bool) throws -> (disk: PosixDisk, name: String) {
        let (directory, name) = FileSystem.split(path)
        guard !name.isEmpty, !path.utf8.contains(0) else { throw Unusable("'\(path)' does not name a file") }
        return (try PosixDisk(directory: directory, createIfMissing: false, opensReadOnly: opensReadOnly), name)
    }
}
