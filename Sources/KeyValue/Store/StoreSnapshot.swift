package enum StoreSnapshotError: Error, Hashable {
    case truncated
    case unknownVersion(UInt8)
}

/// The format: a version byte, then the pairs. A pair is the lengths of key and value in four bytes each, little
/// endian, then their bytes. The order of the pairs has no meaning and differs between servers.
enum StoreSnapshotFormat {
    static let version: UInt8 = 1
    static let pairHeaderSizeBytes = 8
    static let chunkSizeBytes = 64 << 10
}

extension KeyValueStore {
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        var chunk = [StoreSnapshotFormat.version]
        chunk.reserveCapacity(StoreSnapshotFormat.chunkSizeBytes * 2)
        try forEachPair { key, value in
            for count in [key.count, value.count] {
                withUnsafeBytes(of: UInt32(count).littleEndian) { chunk.append(contentsOf: $0) }
            }
            chunk.append(contentsOf: key)
            chunk.append(contentsOf: value)
            guard chunk.count >= StoreSnapshotFormat.chunkSizeBytes else { return }
            try chunk.withUnsafeBytes(write)
            chunk.removeAll(keepingCapacity: true)
        }
        if !chunk.isEmpty { try chunk.withUnsafeBytes(write) }
    }
}

/// Reads a store from chunks of any size.
struct StoreSnapshotReader {
    private var store = KeyValueStore()
    /// The bytes of an incomplete pair.
    private var rest: [UInt8] = []
    private var hasVersion = false

    mutating func take(_ chunk: UnsafeRawBufferPointer) throws(StoreSnapshotError) {
        var chunk = chunk
        if !hasVersion {
            guard let version = chunk.first else { return }
            guard version == StoreSnapshotFormat.version else { throw .unknownVersion(version) }
            hasVersion = true
            chunk = UnsafeRawBufferPointer(rebasing: chunk.dropFirst())
        }
        // Only a pair that spans two chunks is copied.
        while !rest.isEmpty {
            let missing = Self.missingBytes(rest)
            rest.append(contentsOf: chunk.prefix(missing))
            chunk = UnsafeRawBufferPointer(rebasing: chunk.dropFirst(missing))
            guard Self.missingBytes(rest) == 0 else {
                if chunk.isEmpty { return }
                continue
            }
            let whole = rest
            rest = []
            _ = whole.withUnsafeBytes { takePairs($0) }
        }
        let taken = takePairs(chunk)
        rest.append(contentsOf: chunk.dropFirst(taken))
    }

    consuming func finish() throws(StoreSnapshotError) -> KeyValueStore {
        guard hasVersion, rest.isEmpty else { throw .truncated }
        return store
    }

    /// The minimum bytes that the pair still needs. Until its header is complete, counts only the header.
    private static func missingBytes(_ pair: [UInt8]) -> Int {
        guard pair.count >= StoreSnapshotFormat.pairHeaderSizeBytes else {
            return StoreSnapshotFormat.pairHeaderSizeBytes - pair.count
        }
        return pair.withUnsafeBytes { max(0, sizeBytes(ofPair: $0, at: 0).pair - $0.count) }
    }

    /// Adds the complete pairs to the store. Returns the number of bytes they take.
    private mutating func takePairs(_ bytes: UnsafeRawBufferPointer) -> Int {
        var position = 0
        while bytes.count - position >= StoreSnapshotFormat.pairHeaderSizeBytes {
            let size = Self.sizeBytes(ofPair: bytes, at: position)
            guard bytes.count - position >= size.pair else { break }
            let key = position + StoreSnapshotFormat.pairHeaderSizeBytes
            let value = key + size.key
            position += size.pair
            store.put(
                UnsafeRawBufferPointer(rebasing: bytes[key..<value]),
                UnsafeRawBufferPointer(rebasing: bytes[value..<position])
            )
        }
        return position
    }

    private static func sizeBytes(ofPair bytes: UnsafeRawBufferPointer, at position: Int) -> (key: Int, pair: Int) {
        let key = Int(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: position, as: UInt32.self)))
        let value = Int(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: position + 4, as: UInt32.self)))
        return (key, StoreSnapshotFormat.pairHeaderSizeBytes + key + value)
    }
}
