import ConclaveRaft

/// Counts how often each number was applied.
package struct CountingMachine: StateMachine {
    /// Each of these makes snapshots 20 kB larger.
    package static let kept: UInt8 = 200
    /// Replaces a value: the memory stays the same.
    package static let overwriting: UInt8 = 253
    /// Reported as `memoryBytes` in snapshots. Never counted.
    private static let memoryKey: UInt8 = 254

    package private(set) var counts: [UInt8: Int] = [:]
    /// The length of all commands since the last deletion, as if the machine stored them.
    package private(set) var memoryBytes = 0

    package init() {}

    package mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
        guard let number = command.first else { throw CountingError.emptyCommand }
        counts[number, default: 0] += 1
        if number != Self.overwriting { memoryBytes = number == 255 ? 0 : memoryBytes + command.count }
        return counts[number, default: 0]
    }

    package static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }

    package static func decode(response: [UInt8]) throws -> Int {
        guard let number = Int(String(decoding: response, as: UTF8.self)) else { throw CountingError.badResponse }
        return number
    }

    package func prepareSnapshot() -> Self { self }

    package func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        for (number, count) in counts.merging([Self.memoryKey: memoryBytes], uniquingKeysWith: { $1 }) {
            try withUnsafeBytes(of: UInt64(number).littleEndian) { try write($0) }
            try withUnsafeBytes(of: UInt64(count).littleEndian) { try write($0) }
        }
        let filler = [UInt64(Self.memoryKey).littleEndian, UInt64(memoryBytes).littleEndian]
        for _ in 0..<counts[Self.kept, default: 0] * 1_250 { try filler.withUnsafeBytes { try write($0) } }
    }

    package mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes += $0 }
        for place in stride(from: 0, to: bytes.count, by: 16) {
            let count = bytes[place + 8..<place + 16].reversed().reduce(0) { $0 << 8 | Int($1) }
            if bytes[place] == Self.memoryKey { memoryBytes = count } else { counts[bytes[place]] = count }
        }
    }

    package static func encode(query: UInt8) -> [UInt8]? { [query] }

    package static func decode(query: [UInt8]) throws -> UInt8 {
        guard query.count == 1 else { throw CountingError.badResponse }
        return query[0]
    }

    package static func canApply(_ command: ArraySlice<UInt8>) -> Bool { !command.isEmpty }

    /// 255 stands for a deletion.
    package static func freesSpace(_ command: [UInt8]) -> Bool { command.first == 255 }

    package func answer(_ query: UInt8) -> Int { counts[query, default: 0] }

    package enum CountingError: Error { case emptyCommand, badResponse }
}
