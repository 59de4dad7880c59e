internal import ConclaveBytes
internal import ConclaveLinearizability
internal import ConclaveRaft
internal import RaftCore

/// The state machine of the simulated cluster: registers by key. Reports every command that it applies.
struct RegisterMachine: StateMachine, CommandStamper {
    struct UnknownCommand: Error {}

    var clock: AgreedClock?
    /// Called where the store would write the leader's time into a command.
    var onStamp: @Sendable () -> Void = {}
    private var registers: [String: String] = [:]
    private var place = 0
    private let forgets: @Sendable (_ place: Int) -> Bool
    private let onState: @Sendable (_ hash: UInt64, _ count: Int) -> Void
    private let onApply: @Sendable (Applied) -> Void

    struct Applied {
        let command: ArraySlice<UInt8>
        let key: String
        let call: RegisterModel.Call
        /// Counted from 0.
        let place: Int
    }

    /// `forgets` plants a bug by skipping the command at a place. `onState` gets the state hash and command count.
    init(
        forgets: @escaping @Sendable (_ place: Int) -> Bool,
        onState: @escaping @Sendable (_ hash: UInt64, _ count: Int) -> Void,
        onApply: @escaping @Sendable (Applied) -> Void
    ) {
        self.forgets = forgets
        self.onState = onState
        self.onApply = onApply
    }

    static func command(_ call: RegisterModel.Call, key: String) -> [UInt8] {
        Array("\(key)\n\(RegisterModel.text(of: call))".utf8)
    }

    private static func parts(of command: ArraySlice<UInt8>) -> (key: String, call: String)? {
        guard let end = command.firstIndex(of: UInt8(ascii: "\n")) else { return nil }
        return (
            String(decoding: command[..<end], as: UTF8.self), String(decoding: command[(end + 1)...], as: UTF8.self)
        )
    }

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> RegisterModel.Answer {
        guard let (key, text) = Self.parts(of: command), let call = RegisterModel.call(from: text) else {
            throw UnknownCommand()
        }
        onApply(Applied(command: command, key: key, call: call, place: place))
        defer { place += 1 }
        guard !forgets(place) else {
            var copy = registers[key]
            return RegisterModel().apply(call, to: &copy)
        }
        return RegisterModel().apply(call, to: &registers[key])
    }

    func stamp(_ command: UnsafeMutableRawBufferPointer, memoryLimit: MemoryLimit?) { onStamp() }

    mutating func batchEnded() throws { report() }

    private func report() { if ReplicaStateChecker.compares(after: place) { onState(stateHash, place) } }

    /// A hash of the registers that does not depend on the order of the keys.
    private var stateHash: UInt64 {
        var sum: UInt64 = 0
        for (key, value) in registers {
            var hash = FNV1a()
            for text in [key, value] {
                hash.add(text.utf8)
                hash.add(word: 0xFF)
            }
            sum &+= hash.value
        }
        return sum
    }

    var contentHash: UInt64? { stateHash }

    static func encode(_ response: RegisterModel.Answer) -> [UInt8] { Array(RegisterModel.text(of: response).utf8) }

    static func decode(response: [UInt8]) throws -> RegisterModel.Answer {
        guard let answer = RegisterModel.answer(from: String(decoding: response, as: UTF8.self)) else {
            throw UnknownCommand()
        }
        return answer
    }

    static func encode(query: String) -> [UInt8]? { Array(query.utf8) }

    static func decode(query: [UInt8]) throws -> String { String(decoding: query, as: UTF8.self) }

    func prepareSnapshot() -> Self { self }

    /// Writes `place`, then the keys and values sorted by key, one per line.
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        var text = "\(place)\n"
        for (key, value) in registers.sorted(by: { $0.key < $1.key }) { text += "\(key)\n\(value)\n" }
        try Array(text.utf8).withUnsafeBytes(write)
    }

    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes += $0 }
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n").map(String.init)
        guard let first = lines.first, let place = Int(first), lines.count % 2 == 1 else { throw UnknownCommand() }
        self.place = place
        registers = [:]
        for line in stride(from: 1, to: lines.count, by: 2) { registers[lines[line]] = lines[line + 1] }
        report()
    }

    func answer(_ key: String) -> RegisterModel.Answer { .value(registers[key]) }
}
