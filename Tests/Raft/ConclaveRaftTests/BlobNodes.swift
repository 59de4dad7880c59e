import Conclave
import ConclaveRaft
import ConclaveRaftLog
import RaftCore
import SocketTestSupport

/// Stores each command under its first byte. A command of one byte removes that value and all later ones.
struct Blobs: StateMachine {
    private var values = [[UInt8]](repeating: [], count: 256)
    private(set) var memoryBytes = 0

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Int {
        let key = Int(command[command.startIndex])
        for place in command.count == 1 ? key...255 : key...key {
            memoryBytes -= values[place].count
            values[place] = command.count == 1 ? [] : Array(command)
            memoryBytes += values[place].count
        }
        return memoryBytes
    }

    func answer(_ key: UInt8) -> Int { values[Int(key)].count }

    static func encode(_ response: Int) -> [UInt8] { withUnsafeBytes(of: response) { Array($0) } }

    static func decode(response: [UInt8]) -> Int { response.withUnsafeBytes { $0.loadUnaligned(as: Int.self) } }

    func prepareSnapshot() -> Self { self }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        for value in values {
            try withUnsafeBytes(of: value.count, write)
            try value.withUnsafeBytes(write)
        }
    }

    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes += $0 }
        var offset = 0
        for key in values.indices {
            let count = Self.decode(response: Array(bytes[offset..<offset + 8]))
            values[key] = Array(bytes[offset + 8..<offset + 8 + count])
            memoryBytes += count
            offset += 8 + count
        }
    }
}

/// A node of `Blobs` on a disk that counts its bytes. Its interval between snapshots begins at `leastLogBytes`.
struct BlobNode {
    static let leastLogBytes = 256 << 10
    static let patience = Duration.seconds(100)

    let disk: MemoryDisk
    let node: RaftNode<Blobs>
    let client: RaftClient<Blobs>
    private let system = ActorSystem.pauseless("blobs")

    /// The node with the id 1 founds the cluster. Others join it.
    init(
        _ number: UInt64 = 1,
        on disk: MemoryDisk = MemoryDisk(),
        cluster: String = "blobs",
        network: RaftNetwork = RaftNetwork(),
        _ change: (inout RaftNodeOptions) -> Void = { _ in }
    ) throws {
        var options = RaftNodeOptions(joining: cluster, id: NodeID(number))
        if number == 1 { options.members = [options.id] }
        options.isNewCluster = number == 1
        options.snapshotPolicy.leastLogBytes = Self.leastLogBytes
        options.logTailEntries = 0
        change(&options)
        self.disk = disk
        node = try RaftNode(
            options,
            machine: Blobs(),
            storage: .memory(disk),
            transport: .inMemory(network),
            in: system
        )
        client = try RaftClient([node], in: system)
    }

    func set(_ keys: some Sequence<Int>, toBytes count: Int) async throws {
        for key in keys {
            let command = [UInt8(key)] + [UInt8](repeating: UInt8(key) | 1, count: count - 1)
            _ = try await client.submit(command, timeout: Self.patience)
        }
    }

    /// Returns when a snapshot has all applied entries. The first call may join an older snapshot.
    func compact() async throws {
        let applied = node.status.appliedIndex
        while node.status.snapshotIndex < applied { try await node.takeSnapshot() }
    }

    /// Polls, because no event reports a snapshot.
    func awaitSnapshot(after index: LogIndex) async throws {
        while node.status.snapshotIndex <= index { try await Task.sleep(for: .milliseconds(5)) }
    }

    func stop() async { await system.shutdown() }
}
