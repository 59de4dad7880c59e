extension DiskError.Cause: Error {
    /// The error for a file that was opened before a crash.
    static let staleHandle = Self.system(code: 9, message: "Bad file descriptor")
}

/// Bytes from `bytes.count` to `sizeBytes` are zero.
struct MemoryContent: Sendable {
    var bytes: [UInt8] = []
    var sizeBytes = 0

    mutating func resize(to size: Int) {
        sizeBytes = size
        if bytes.count > size { bytes.removeLast(bytes.count - size) }
    }

    mutating func write(at offset: Int, _ source: UnsafeRawBufferPointer) {
        let end = offset + source.count
        sizeBytes = max(sizeBytes, end)
        let count = Self.countWithoutZerosAtEnd(source)
        let stored = count == 0 ? 0 : offset + count
        if bytes.count < stored { bytes += [UInt8](repeating: 0, count: stored - bytes.count) }
        let kept = min(bytes.count, end) - offset
        guard kept > 0, let start = source.baseAddress else { return }
        bytes.withUnsafeMutableBytes { ($0.baseAddress! + offset).copyMemory(from: start, byteCount: kept) }
    }

    /// Compares words instead of bytes, because simulations spend much time here.
    private static func countWithoutZerosAtEnd(_ source: UnsafeRawBufferPointer) -> Int {
        var count = source.count
        while count >= 8, source.loadUnaligned(fromByteOffset: count - 8, as: UInt64.self) == 0 { count -= 8 }
        while count > 0, source[count - 1] == 0 { count -= 1 }
        return count
    }

    func read(at offset: Int, into buffer: UnsafeMutableRawBufferPointer) -> Int {
        let count = max(0, min(buffer.count, sizeBytes - offset))
        let stored = max(0, min(count, bytes.count - offset))
        bytes.withUnsafeBytes { source in
            if stored > 0 {
                buffer.copyMemory(from: UnsafeRawBufferPointer(rebasing: source[offset..<offset + stored]))
            }
        }
        if count > stored {
            _ = UnsafeMutableRawBufferPointer(rebasing: buffer[stored..<count]).initializeMemory(
                as: UInt8.self,
                repeating: 0
            )
        }
        return count
    }

    mutating func destroySector(at offset: Int, sectorBytes: Int) {
        let start = offset / sectorBytes * sectorBytes
        guard start < sizeBytes else { return }
        [UInt8](repeating: 0xa5, count: min(sectorBytes, sizeBytes - start)).withUnsafeBytes { write(at: start, $0) }
    }

    mutating func flipBit(byte: Int, bit: Int) {
        precondition(byte < sizeBytes, "byte \(byte) of \(sizeBytes)")
        if bytes.count <= byte { bytes += [UInt8](repeating: 0, count: byte + 1 - bytes.count) }
        bytes[byte] ^= 1 << UInt8(bit)
    }
}

struct MemoryInode: Sendable {
    enum Change: Sendable {
        case resize(Int)
        /// The content of whole sectors. The last one may end at the end of the file.
        case sectors(offset: Int, [UInt8])
    }

    var durable = MemoryContent()
    var current = MemoryContent()
    var unsynced: [Change] = []
    /// The end of the furthest write.
    var writtenEnd = 0

    var unsyncedUnitCount: Int {
        unsynced.reduce(0) { sum, change in
            switch change {
            case .resize: sum + 1
            case .sectors(_, let bytes):
                sum + (bytes.count + MemoryDisk.sectorSizeBytes - 1) / MemoryDisk.sectorSizeBytes
            }
        }
    }

    mutating func resize(to size: Int) {
        current.resize(to: size)
        unsynced.append(.resize(size))
    }

    mutating func write(at offset: Int, _ source: UnsafeRawBufferPointer) {
        guard !source.isEmpty else { return }
        current.write(at: offset, source)
        writtenEnd = max(writtenEnd, offset + source.count)
        let sector = MemoryDisk.sectorSizeBytes
        let start = offset / sector * sector
        let end = min((offset + source.count + sector - 1) / sector * sector, current.sizeBytes)
        var image = [UInt8](repeating: 0, count: end - start)
        image.withUnsafeMutableBytes { _ = current.read(at: start, into: $0) }
        unsynced.append(.sectors(offset: start, image))
    }

    /// Makes the changes that `keep` accepts durable, in order. Discards the others.
    mutating func apply(sectorBytes: Int = 1, _ keep: () -> Bool) {
        for change in unsynced {
            switch change {
            case .resize(let size):
                if keep() { durable.resize(to: size) }
            case .sectors(let offset, let bytes):
                for start in stride(from: 0, to: bytes.count, by: MemoryDisk.sectorSizeBytes) {
                    guard keep() else {
                        if sectorBytes > 1 { durable.destroySector(at: offset + start, sectorBytes: sectorBytes) }
                        continue
                    }
                    let end = min(start + MemoryDisk.sectorSizeBytes, bytes.count)
                    bytes.withUnsafeBytes { durable.write(at: offset + start, $0.part(start, end - start)) }
                }
            }
        }
        unsynced = []
    }
}

struct MemoryDiskState: Sendable {
    enum NameChange: Sendable {
        case link(String, Int)
        case unlink(String)
        case rename(String, String, Int)
    }

    var inodes: [Int: MemoryInode] = [:]
    var names: [String: Int] = [:]
    var durableNames: [String: Int] = [:]
    var unsyncedNames: [NameChange] = []
    /// Nil for the lock, which has no content.
    var handles: [Int32: Int?] = [:]
    var lockHolder: DiskFile?
    var nextInode = 1
    /// Never reused, so that files opened before a crash stay invalid.
    var nextHandle: Int32 = 1
    var operationCount = 0
    var traffic = (readBytes: 0, writtenBytes: 0)
    var capacityBytes: Int?
    var faults: MemoryDisk.FaultRule?
    var powerCutAt: Int?

    var usedBytes: Int {
        let reachable = Set(names.values).union(handles.values.compactMap { $0 })
        return reachable.reduce(0) { $0 + (inodes[$1]?.current.sizeBytes ?? 0) }
    }

    func requireSpace(for file: DiskFile, sizeBytes: Int) throws(DiskError.Cause) {
        guard let capacityBytes, let number = handles[file.number], let number, let inode = inodes[number]
        else { return }
        let growth = sizeBytes - inode.current.sizeBytes
        guard growth <= 0 || usedBytes + growth <= capacityBytes else { throw .noSpace }
    }

    /// As on btrfs: only the first write to a block can use the space that is reserved for it.
    mutating func requireSpace(toOverwrite range: Range<Int>, of file: DiskFile) throws(DiskError.Cause) {
        let writtenEnd = try onInode(of: file) { $0.writtenEnd }
        guard let capacityBytes, range.lowerBound < writtenEnd.roundedUp(to: 4096) else { return }
        guard usedBytes + range.count <= capacityBytes else { throw .noSpace }
    }

    mutating func makeHandle(inode: Int?, name: String) -> DiskFile {
        defer { nextHandle += 1 }
        handles[nextHandle] = .some(inode)
        return DiskFile(number: nextHandle, name: name)
    }

    mutating func onInode<Result>(
        of file: DiskFile,
        _ body: (inout MemoryInode) -> Result
    ) throws(DiskError.Cause) -> Result {
        guard let number = handles[file.number], let number, inodes[number] != nil else { throw .staleHandle }
        return body(&inodes[number]!)
    }

    mutating func changeNames(_ change: NameChange) {
        Self.apply(change, to: &names)
        unsyncedNames.append(change)
    }

    /// The same as `MemoryInode.apply`, for names.
    mutating func applyNames(_ keep: () -> Bool) {
        for change in unsyncedNames where keep() { Self.apply(change, to: &durableNames) }
        unsyncedNames = []
    }

    /// Leaves only what is durable.
    mutating func restart() {
        names = durableNames
        let reachable = Set(names.values)
        inodes = inodes.filter { reachable.contains($0.key) }
        inodes = inodes.mapValues { MemoryInode(durable: $0.durable, current: $0.durable) }
        handles = [:]
        lockHolder = nil
        powerCutAt = nil
    }

    private static func apply(_ change: NameChange, to names: inout [String: Int]) {
        switch change {
        case .link(let name, let inode):
            names[name] = inode
        case .unlink(let name):
            names[name] = nil
        case .rename(let name, let newName, let inode):
            names[name] = nil
            names[newName] = inode
        }
    }
}
