import ConclaveRaft

/// Replicates `ClusterState` with Raft, and publishes it to this server's actors.
///
/// To add a command, raise `machineVersion` and put that number into the command's first byte. The version gate then
/// holds the command back until every server can apply it.
package struct ClusterMachine: StateMachine {
    private(set) var state = ClusterState()
    /// Belongs to one start of one server.
    package let board = ClusterBoard()
    /// Whether all commands of this batch concern names. Nil if it has none, as after an election.
    private var isOnlyNames: Bool?

    package init() {}

    package mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> ClusterAnswer {
        let command = try ClusterCommand(decoding: command)
        switch command {
        case .register, .release: isOnlyNames = isOnlyNames ?? true
        default: isOnlyNames = false
        }
        return state.apply(command)
    }

    package mutating func batchEnded() {
        board.publish(state, isOnlyNames: isOnlyNames.take() ?? false)
    }

    package func answer(_ query: ClusterQuery) -> ClusterAnswer { state.answer(query) }

    package static func encode(_ response: ClusterAnswer) -> [UInt8] { response.encoded }

    package static func decode(response: [UInt8]) throws -> ClusterAnswer { try ClusterAnswer(decoding: response) }

    package func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try state.write { try $0.withUnsafeBytes(write) }
    }

    package mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes.append(contentsOf: $0) }
        state = try ClusterState(decoding: bytes)
        board.publish(state, isOnlyNames: false)
    }

    package var memoryBytes: Int { state.nameBytes }

    package static func canApply(_ command: ArraySlice<UInt8>) -> Bool {
        (try? ClusterCommand(decoding: command)) != nil
    }

    package static var machineVersion: Int { 0 }

    package static func requiredVersion(of command: ArraySlice<UInt8>) -> Int { Int(command.first ?? 0) }

    /// Only names grow without a small bound. Singletons must still move when the disks are nearly full.
    package static func freesSpace(_ command: [UInt8]) -> Bool {
        if case .register? = try? ClusterCommand(decoding: command[...]) { false } else { true }
    }
}
