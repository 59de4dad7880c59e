#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A state machine whose state, commands, queries and responses are `Codable`. The library encodes them as JSON.
///
/// Implement `apply` and `answer`. The rules of `StateMachine` apply. Logs and snapshots outlive a build, so later
/// builds must decode what earlier ones encoded: add cases and optional properties, and rename nothing.
///
/// A snapshot is encoded in memory as a whole. For a large state, implement `writeSnapshot` and `restoreSnapshot`.
/// Implement `contentHash` to compare replicas in simulations, and `memoryBytes` to apply the memory limit.
public protocol CodableStateMachine: StateMachine, Codable where Response: Codable, Query: Codable {
    /// A request that may change the state.
    associatedtype Command: Codable, Sendable

    /// Applies a committed command. Called once per command, in log order. Report a rejection in the response.
    mutating func apply(_ command: Command) -> Response
}

extension CodableStateMachine {
    /// Decodes the command and applies it.
    public mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Response {
        apply(try JSON.decode(Command.self, Data(command)))
    }

    /// Whether the command can be decoded.
    public static func canApply(_ command: ArraySlice<UInt8>) -> Bool {
        if case .success = Result(catching: { try JSON.decode(Command.self, Data(command)) }) { true } else { false }
    }

    /// Encodes the response as JSON.
    /// - Precondition: the response's `encode(to:)` does not throw.
    public static func encode(_ response: Response) -> [UInt8] {
        do { return Array(try JSON.encode(response)) } catch {
            preconditionFailure("a response of \(Self.self) cannot be encoded: \(error)")
        }
    }

    /// Decodes the response from JSON.
    public static func decode(response: [UInt8]) throws -> Response { try JSON.decode(Response.self, Data(response)) }

    /// Encodes the query as JSON.
    public static func encode(query: Query) -> [UInt8]? { try? Array(JSON.encode(query)) }

    /// Decodes the query from JSON.
    public static func decode(query: [UInt8]) throws -> Query { try JSON.decode(Query.self, Data(query)) }

    /// Writes this value as JSON.
    public func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try JSON.encode(self).withUnsafeBytes(write)
    }

    /// Replaces this value with the decoded one.
    public mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var data = Data()
        try read { data.append(contentsOf: $0) }
        self = try JSON.decode(Self.self, data)
    }

    /// Encodes a command and checks that it decodes, because an unreadable command in the log would stop every server.
    package static func encode(command: Command) throws -> [UInt8] {
        let data = try JSON.encode(command)
        _ = try JSON.decode(Command.self, data)
        return Array(data)
    }
}

extension RaftClient where Machine: CodableStateMachine {
    /// Encodes a command, applies it exactly once and returns its response.
    ///
    /// - Throws: `NotDone`, `OutcomeUnknown` or `AnswerLost`, like the overload that takes bytes. If the command
    ///   cannot be encoded and decoded, throws that error and submits nothing.
    public func submit(_ command: Machine.Command, timeout: Duration = .seconds(5)) async throws -> Machine.Response {
        try await submit(Machine.encode(command: command), timeout: timeout)
    }
}

/// JSON coding with sorted keys and support for infinity and NaN.
private enum JSON {
    static func encode(_ value: some Encodable) throws -> Data {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        encoder.nonConformingFloatEncodingStrategy =
            .convertToString(positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        return try encoder.encode(value)
    }

    static func decode<Value: Decodable>(_ type: Value.Type, _ data: Data) throws -> Value {
        let decoder = JSONDecoder()
        decoder.nonConformingFloatDecodingStrategy =
            .convertFromString(positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        return try decoder.decode(type, from: data)
    }
}
