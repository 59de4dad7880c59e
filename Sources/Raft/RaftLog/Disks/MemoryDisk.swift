import Synchronization

/// An in-memory disk that tracks which changes are durable. `crash` simulates a power failure, `kill` a process crash.
/// Unwritten space uses no memory.
package final class MemoryDisk: Disk {
    /// A crash keeps or discards whole sectors.
    package static let sectorSizeBytes = 512

    /// Returns why an operation on a file fails, or nil. The number counts all earlier operations.
    package typealias FaultRule = @Sendable (DiskError.Operation, String, Int) -> DiskError.Cause?

    package let location: String
    package let medium: DiskMedium
    private let state: Mutex<MemoryDiskState>

    package init(location: String = "memory", medium: DiskMedium = DiskMedium()) {
        self.location = location
        self.medium = medium
        state = Mutex(MemoryDiskState())
    }

    private init(copying state: MemoryDiskState, location: String, medium: DiskMedium) {
        self.location = location
        self.medium = medium
        self.state = Mutex(state)
    }

    package var isAtLocation: Bool { true }

    package var freeBytes: Int? { state.withLock { state in state.capacityBytes.map { $0 - state.usedBytes } } }

    /// Does not count as an operation, and no fault applies.
    package func inode(of name: String) throws(DiskError) -> UInt64 {
        guard let number = state.withLock({ $0.names[name] }) else {
            throw DiskError(.open, path: "\(location)/\(name)", cause: .notFound)
        }
        return UInt64(number)
    }

    package func lock() throws(DiskError) -> DiskFile {
        try perform(.lock, "LOCK") { (state) throws(DiskError.Cause) in
            guard state.lockHolder == nil else { throw .lockHeld(by: nil) }
            let file = state.makeHandle(inode: nil, name: "LOCK")
            state.lockHolder = file
            return file
        }
    }

    package func list() throws(DiskError) -> [String] {
        try perform(.list, "") { $0.names.keys.sorted() }
    }

    package func open(_ name: String) throws(DiskError) -> DiskFile {
        try perform(.open, name) { (state) throws(DiskError.Cause) in
            guard let inode = state.names[name] else { throw .notFound }
            return state.makeHandle(inode: inode, name: name)
        }
    }

    package func create(_ name: String) throws(DiskError) -> DiskFile {
        try perform(.create, name) { (state) throws(DiskError.Cause) in
            if let inode = state.names[name] {
                state.inodes[inode]?.resize(to: 0)
                return state.makeHandle(inode: inode, name: name)
            }
            let inode = state.nextInode
            state.nextInode += 1
            state.inodes[inode] = MemoryInode()
            state.changeNames(.link(name, inode))
            return state.makeHandle(inode: inode, name: name)
        }
    }

    package func size(of file: DiskFile) throws(DiskError) -> Int {
        try onInode(.size, file) { $0.current.sizeBytes }
    }

    package func read(
        _ file: DiskFile,
        at offset: Int,
        into buffer: UnsafeMutableRawBufferPointer
    ) throws(DiskError) -> Int {
        let count = try onInode(.read, file) { $0.current.read(at: offset, into: buffer) }
        state.withLock { $0.traffic.readBytes += count }
        return count
    }

    package func write(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(DiskError) {
        try perform(.write, file.name) { (state) throws(DiskError.Cause) in
            try state.requireSpace(for: file, sizeBytes: offset + bytes.count)
            if medium.copiesOnWrite { try state.requireSpace(toOverwrite: offset..<offset + bytes.count, of: file) }
            try state.onInode(of: file) { $0.write(at: offset, bytes) }
            state.traffic.writtenBytes += bytes.count
        }
    }

    package func reserve(_ file: DiskFile, sizeBytes: Int) throws(DiskError) {
        try perform(.reserve, file.name) { (state) throws(DiskError.Cause) in
            try state.requireSpace(for: file, sizeBytes: sizeBytes)
            try state.onInode(of: file) { if sizeBytes > $0.current.sizeBytes { $0.resize(to: sizeBytes) } }
        }
    }

    package func truncate(_ file: DiskFile, sizeBytes: Int) throws(DiskError) {
        try onInode(.truncate, file) { $0.resize(to: sizeBytes) }
    }

    package func sync(_ file: DiskFile) throws(DiskError) {
        // As on Linux: after a failed sync the pages count as clean, and later syncs ignore them.
        try onInode(.sync, file, whenRefused: { $0.unsynced = [] }, { $0.apply { true } })
    }

    package func dropCache(of file: DiskFile) -> Bool {
        state.withLock { state in
            let isClean = try? state.onInode(of: file) { inode -> Bool in
                if inode.unsynced.isEmpty { inode.current = inode.durable }
                return inode.unsynced.isEmpty
            }
            return isClean == true
        }
    }

    package func close(_ file: DiskFile) {
        state.withLock { state in
            state.handles[file.number] = nil
            if state.lockHolder == file { state.lockHolder = nil }
        }
    }

    package func rename(_ name: String, to newName: String) throws(DiskError) {
        try perform(.rename, name) { (state) throws(DiskError.Cause) in
            guard let inode = state.names[name] else { throw .notFound }
            state.changeNames(.rename(name, newName, inode))
        }
    }

    package func remove(_ name: String) throws(DiskError) {
        try perform(.remove, name) { (state) throws(DiskError.Cause) in
            guard state.names[name] != nil else { throw .notFound }
            state.changeNames(.unlink(name))
        }
    }

    package func syncDirectory() throws(DiskError) {
        try perform(.syncDirectory, "") { $0.applyNames { true } }
    }
}

// MARK: Crashes, faults and damage

extension MemoryDisk {
    /// Makes all operations fail after the first `count` ones, until `crash` or `kill`.
    package func cutPower(atOperation count: Int) { state.withLock { $0.powerCutAt = count } }

    /// Simulates a power failure.
    ///
    /// - Parameter keep: whether a change that was not synced remains. Changes are numbered from 0 in a fixed order:
    ///   each sector of a write, each change of a file's length, each change of a name. If the medium has
    ///   physical sectors, a lost part of a write destroys the one that it belongs to.
    package func crash(keeping keep: (Int) -> Bool) {
        state.withLock { state in
            var unit = 0
            let counted = { () -> Bool in
                defer { unit += 1 }
                return keep(unit)
            }
            state.applyNames(counted)
            for number in state.inodes.keys.sorted() {
                state.inodes[number]?.apply(sectorBytes: medium.sectorBytes, counted)
            }
            state.restart()
        }
    }

    /// Simulates a process crash. Unsynced writes stay visible but do not become durable.
    package func kill() {
        state.withLock { state in
            state.handles = [:]
            state.lockHolder = nil
            state.powerCutAt = nil
        }
    }

    /// The number of changes that are not synced, counted as in `crash`.
    package var unsyncedUnitCount: Int {
        state.withLock { state in
            state.unsyncedNames.count + state.inodes.values.reduce(0) { $0 + $1.unsyncedUnitCount }
        }
    }

    /// The number of operations so far, without closes.
    package var operationCount: Int { state.withLock { $0.operationCount } }

    /// The bytes of all reads and writes so far.
    package var traffic: (readBytes: Int, writtenBytes: Int) { state.withLock { $0.traffic } }

    package func setFaults(_ rule: FaultRule?) { state.withLock { $0.faults = rule } }

    /// Limits the total size of all files. Nil removes the limit.
    package func setCapacity(_ sizeBytes: Int?) { state.withLock { $0.capacityBytes = sizeBytes } }

    /// Does not copy open handles or faults.
    package func copy() -> MemoryDisk {
        var copied = state.withLock { $0 }
        copied.handles = [:]
        copied.lockHolder = nil
        copied.faults = nil
        return MemoryDisk(copying: copied, location: location, medium: medium)
    }

    /// Returns a file's bytes, without trailing zeros that were never written.
    package func contents(of name: String) -> [UInt8]? {
        state.withLock { state in state.names[name].flatMap { state.inodes[$0]?.current.bytes } }
    }

    package func install(_ name: String, _ bytes: [UInt8], sizeBytes: Int? = nil) {
        state.withLock { state in
            let content = MemoryContent(bytes: bytes, sizeBytes: max(sizeBytes ?? 0, bytes.count))
            state.inodes[state.nextInode] = MemoryInode(durable: content, current: content)
            state.names[name] = state.nextInode
            state.durableNames[name] = state.nextInode
            state.nextInode += 1
        }
    }

    /// Flips one bit of a file. Also flips the bit in the durable content, if that content includes the byte.
    package func flipBit(of name: String, byte: Int, bit: Int) {
        state.withLock { state in
            guard let inode = state.names[name] else { preconditionFailure("no file \(name)") }
            state.inodes[inode]?.current.flipBit(byte: byte, bit: bit)
            if let durable = state.inodes[inode]?.durable, byte < durable.sizeBytes {
                state.inodes[inode]?.durable.flipBit(byte: byte, bit: bit)
            }
        }
    }
}

extension MemoryDisk {
    /// Overwrites bytes of a file, including its durable content.
    func overwrite(_ name: String, at offset: Int, _ bytes: [UInt8]) {
        state.withLock { state in
            guard let inode = state.names[name] else { preconditionFailure("no file \(name)") }
            bytes.withUnsafeBytes {
                state.inodes[inode]?.current.write(at: offset, $0)
                state.inodes[inode]?.durable.write(at: offset, $0)
            }
        }
    }
}

// MARK: Operations

extension MemoryDisk {
    private func perform<Result: Sendable>(
        _ operation: DiskError.Operation,
        _ name: String,
        whenRefused: (inout MemoryDiskState) -> Void = { _ in },
        _ body: (inout MemoryDiskState) throws(DiskError.Cause) -> Result
    ) throws(DiskError) -> Result {
        do throws(DiskError.Cause) {
            return try state.withLock { (state) throws(DiskError.Cause) in
                let count = state.operationCount
                if count >= state.powerCutAt ?? .max { throw .system(code: 5, message: "the power is off") }
                state.operationCount += 1
                if let cause = state.faults?(operation, name, count) {
                    whenRefused(&state)
                    throw cause
                }
                return try body(&state)
            }
        } catch {
            throw DiskError(operation, path: name.isEmpty ? location : "\(location)/\(name)", cause: error)
        }
    }

    private func onInode<Result: Sendable>(
        _ operation: DiskError.Operation,
        _ file: DiskFile,
        whenRefused: (inout MemoryInode) -> Void = { _ in },
        _ body: (inout MemoryInode) -> Result
    ) throws(DiskError) -> Result {
        try perform(
            operation,
            file.name,
            whenRefused: { _ = try? $0.onInode(of: file, whenRefused) },
            { (state) throws(DiskError.Cause) in try state.onInode(of: file, body) }
        )
    }
}
