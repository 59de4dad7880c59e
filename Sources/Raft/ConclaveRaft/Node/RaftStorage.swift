package import ConclaveRaftLog

/// The storage of a node's log and snapshots.
///
/// ``RaftNode`` has an example.
public struct RaftStorage: Sendable {
    private enum Place: Sendable {
        case directory(String)
        case memory(MemoryDisk)
    }

    private let place: Place
    /// Whether the log begins with files of 1 MiB, which grow with its load.
    package var startsSmall = false
    /// Whether root gives each file or directory that it creates to the owner of its parent.
    package var keepsOwner = false
    /// The incarnation that a restore or a recovery gives this storage. Nil draws one.
    package var newIncarnation: UInt64?

    private init(place: Place) { self.place = place }

    /// A directory exclusive to this node, created if missing, where entries are synced before acknowledgement.
    ///
    /// ``RaftNode`` has an example.
    public static func directory(_ path: String) -> RaftStorage { RaftStorage(place: .directory(path)) }

    /// In-memory storage, for tests. A node that is restarted with the same value keeps its data.
    ///
    /// `RaftTransport.inMemory` has an example.
    public static func memory() -> RaftStorage { memory(MemoryDisk()) }

    package static func memory(_ disk: MemoryDisk) -> RaftStorage { RaftStorage(place: .memory(disk)) }

    /// The name in messages.
    package var location: String {
        switch place {
        case .directory(let path): path
        case .memory(let disk): disk.location
        }
    }

    func disk(createIfMissing: Bool) throws(DiskError) -> any Disk {
        switch place {
        case .directory(let path):
            try PosixDisk(directory: path, createIfMissing: createIfMissing, keepsOwner: keepsOwner)
        case .memory(let disk): disk
        }
    }

    /// Throws if a restore or a recovery into this storage has not finished.
    func completeDisk(createIfMissing: Bool) throws -> any Disk {
        let disk = try disk(createIfMissing: createIfMissing)
        guard try disk.list().contains(Self.incompleteName) else { return disk }
        throw Unusable("\(disk.location) holds an incomplete restore or recovery. Repeat that first")
    }

    /// In-memory storage uses small segments and does not zero them in advance.
    package var logOptions: WriteAheadLog.Options {
        var options = WriteAheadLog.Options()
        if startsSmall { options.smallestSegmentBytes = 1 << 20 }
        if case .memory = place {
            options.segmentSizeBytes = 1 << 20
            options.zeroAheadBytes = 0
        }
        return options
    }
}
