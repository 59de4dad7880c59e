import ConclaveCluster

/// The benchmark of a user's state machine. Callers share one `RaftClient`, and each waits for its last answer.
struct MachineLoad {
    private let node: RaftNode<Cells>
    private let client: RaftClient<Cells>
    private let system: ActorSystem

    init(_ arguments: LoadArguments, in system: ActorSystem) throws {
        let id = arguments.id
        let addresses = try arguments.peers.mapValues { try HostAddress($0) }
        guard let own = addresses[id] else { throw Failure(description: "\(id) has no address") }
        node = try RaftNode(
            RaftNodeOptions(cluster: "load", id: id, members: Set(addresses.keys)),
            machine: Cells(),
            storage: .directory(arguments.directory),
            transport: .tcp(RaftPort(on: own), addresses: addresses, secret: arguments.secret),
            in: system
        )
        client = try RaftClient([node], in: system)
        self.system = system
    }

    func run(_ command: String, _ numbers: [Int]) async throws -> Figures {
        switch (command, numbers.count) {
        case ("status", 0):
            let status = node.status
            guard let leader = status.leader else { return ["ready": 0] }
            return ["ready": Double(status.configuration.voters.count), "leader": Double(leader.rawValue)]
        case ("write", 4), ("read", 4):
            let callers = numbers[1]
            let keys = numbers[2]
            let sizeBytes = numbers[3]
            let writes = command == "write"
            return try await system.onWorkers { [client] in
                try await rate(milliseconds: numbers[0]) { end in
                    try await repeating(callers, until: end) { random in
                        let key = UInt64.random(in: 0..<UInt64(keys), using: &random)
                        guard writes else { return _ = try await client.query(key, timeout: DurableLoad.timeout) }
                        var bytes = [UInt8](repeating: 7, count: 8 + sizeBytes)
                        withUnsafeBytes(of: key) { bytes.replaceSubrange(0..<8, with: $0) }
                        _ = try await client.submit(bytes, timeout: DurableLoad.timeout)
                    }
                }
            }
        default: throw Failure(description: "there is no command '\(command)' with \(numbers.count) numbers")
        }
    }
}

/// A command is a key of 8 bytes and its new value. A snapshot is the last command of each key, after its length.
private struct Cells: StateMachine {
    private var commands: [UInt64: [UInt8]] = [:]

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> [UInt8] {
        commands[Self.number(command)] = Array(command)
        return []
    }

    func answer(_ key: UInt64) -> [UInt8] { commands[key] ?? [] }

    static func encode(_ response: [UInt8]) -> [UInt8] { response }

    static func decode(response: [UInt8]) -> [UInt8] { response }

    func prepareSnapshot() -> Self { self }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        for command in commands.values {
            try withUnsafeBytes(of: UInt64(command.count), write)
            try command.withUnsafeBytes(write)
        }
    }

    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var rest: ArraySlice<UInt8> = []
        try read { rest += $0 }
        while !rest.isEmpty {
            let count = Int(Self.number(rest))
            _ = apply(rest.dropFirst(8).prefix(count), wantsResponse: false)
            rest.removeFirst(8 + count)
        }
    }

    private static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
    }
}
