internal import ConclaveRaft

/// Wraps a user's state machine, and reports its state after batches and snapshots.
struct ComparedMachine<Machine: StateMachine>: StateMachine {
    struct NoCount: Error {}

    private var machine: Machine
    /// Commands applied since the cluster was created. Part of the snapshots.
    private var count = 0
    private let onState: @Sendable (Machine, _ count: Int) -> Void

    init(_ machine: Machine, onState: @escaping @Sendable (Machine, _ count: Int) -> Void) {
        self.machine = machine
        self.onState = onState
    }

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Machine.Response {
        count += 1
        return try machine.apply(command, wantsResponse: wantsResponse)
    }

    mutating func batchEnded() throws {
        try machine.batchEnded()
        report()
    }

    private func report() {
        if ReplicaStateChecker.compares(after: count) { onState(machine, count) }
    }

    /// The count in 8 bytes, little endian, then the machine's snapshot.
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try withUnsafeBytes(of: UInt64(count).littleEndian, write)
        try machine.writeSnapshot(write)
    }

    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var head: [UInt8] = []
        var chunks: [[UInt8]] = []
        try read { chunk in
            let missing = min(8 - head.count, chunk.count)
            head += chunk.prefix(missing)
            if chunk.count > missing { chunks.append(Array(chunk.dropFirst(missing))) }
        }
        guard head.count == 8 else { throw NoCount() }
        count = Int(head.reversed().reduce(0) { $0 << 8 | UInt64($1) })
        try machine.restoreSnapshot { take in for chunk in chunks { try chunk.withUnsafeBytes(take) } }
        report()
    }

    var contentHash: UInt64? { machine.contentHash }
    var memoryBytes: Int { machine.memoryBytes }
    func answer(_ query: Machine.Query) -> Machine.Response { machine.answer(query) }

    static func encode(_ response: Machine.Response) -> [UInt8] { Machine.encode(response) }
    static func decode(response: [UInt8]) throws -> Machine.Response { try Machine.decode(response: response) }
    static func encode(query: Machine.Query) -> [UInt8]? { Machine.encode(query: query) }
    static func decode(query: [UInt8]) throws -> Machine.Query { try Machine.decode(query: query) }
    static func canApply(_ command: ArraySlice<UInt8>) -> Bool { Machine.canApply(command) }
    static var machineVersion: Int { Machine.machineVersion }
    static func requiredVersion(of command: ArraySlice<UInt8>) -> Int { Machine.requiredVersion(of: command) }
    static func freesSpace(_ command: [UInt8]) -> Bool { Machine.freesSpace(command) }
}
