public import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A state machine whose state, commands, queries and responses are `Codable`. The library encodes them as JSON.
///
/// Implement `answer`, and one form of `apply`. The rules of `StateMachine` apply.
///
/// Logs and snapshots outlive a build, so later builds must decode what earlier ones encoded: add cases and optional
/// properties, and rename or remove nothing. A command or snapshot with a key that this build does not know is
/// unreadable. See <doc:UpgradingYourStateMachine>.
///
/// A snapshot is encoded in memory as a whole. For a large state, implement `writeSnapshot` and `restoreSnapshot`.
/// Implement `memoryBytes` to apply the memory limit. Simulations compare replicas even without a `contentHash`.
public protocol CodableStateMachine: StateMachine, Codable where Response: Codable, Query: Codable {
    /// A request that may change the state.
    associatedtype Command: Codable, Sendable

    /// Applies a committed command. Called once per command, in log order. Report a rejection in the response.
    mutating func apply(_ command: Command) -> Response

    /// Applies a committed command, given the index of its entry. By default, calls the form without an index.
    ///
    /// The index is the same on all nodes, and grows with each command. It has gaps, because the log has other entries.
    mutating func apply(_ command: Command, at index: LogIndex) -> Response

    /// The first `machineVersion` that applies this command as this build does; 0 by default.
    static func requiredVersion(of command: Command) -> Int
}

extension CodableStateMachine {
    /// Stops the program. Implement this method, or the form with an index.
    public mutating func apply(_ command: Command) -> Response {
        preconditionFailure("\(Self.self) cannot apply a command. Implement apply(_:) or apply(_:at:)")
    }

    /// Calls the form without an index.
    public mutating func apply(_ command: Command, at index: LogIndex) -> Response { apply(command) }

    /// Calls `apply(_:wantsResponse:)`, whose default passes the index on.
    public mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, wantsResponse: Bool) throws -> Response
    {
        try indexOfCommand.withValue(index) { try apply(command, wantsResponse: wantsResponse) }
    }

    /// Decodes the command and applies it.
    public mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Response {
        apply(try MachineJSON.decodeMarked(Command.self, Data(command)), at: indexOfCommand.get())
    }

    /// Every version can apply every command.
    public static func requiredVersion(of command: Command) -> Int { 0 }

    /// Decodes the command and returns the version that it needs.
    public static func requiredVersion(of command: ArraySlice<UInt8>) -> Int {
        let known: Command? = EncodedCommand.value(of: command)
        guard let decoded = known ?? (try? MachineJSON.decode(Command.self, Data(command))) else {
            return machineVersion
        }
        return requiredVersion(of: decoded)
    }

    /// Whether the command can be decoded, and has no key that this build does not know.
    public static func canApply(_ command: ArraySlice<UInt8>) -> Bool {
        if let _: Command = EncodedCommand.value(of: command) { return true }
        let result = Result { try MachineJSON.decodeMarked(Command.self, Data(command)) }
        return if case .success = result { true } else { false }
    }

    /// Encodes the response as JSON.
    /// - Precondition: the response's `encode(to:)` does not throw.
    public static func encode(_ response: Response) -> [UInt8] {
        do { return Array(try MachineJSON.encode(response)) } catch {
            preconditionFailure("a response of \(Self.self) cannot be encoded: \(error)")
        }
    }

    /// Decodes the response from JSON.
    public static func decode(response: [UInt8]) throws -> Response {
        try MachineJSON.decode(Response.self, Data(response))
    }

    /// Encodes the query as JSON.
    public static func encode(query: Query) -> [UInt8]? { try? Array(MachineJSON.encodeMarked(query)) }

    /// Decodes the query from JSON.
    public static func decode(query: [UInt8]) throws -> Query { try MachineJSON.decodeMarked(Query.self, Data(query)) }

    /// Writes this value as JSON.
    /// - Throws: if the JSON cannot be decoded again, as with a `Decimal` that is not a number.
    public func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        let data: Data
        do { data = try MachineJSON.encodeMarked(self) } catch let error as DecodingError {
            throw UnreadableState(type: "\(Self.self)", cause: error)
        }
        try data.withUnsafeBytes(write)
    }

    /// Replaces this value with the decoded one.
    public mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var data = Data()
        try read { data.append(contentsOf: $0) }
        self = try MachineJSON.decodeMarked(Self.self, data)
    }

    /// Encodes a command and checks that it decodes, because an unreadable command in the log would stop every server.
    package static func encode(command: Command) throws -> [UInt8] {
        Array(try MachineJSON.encodeMarked(command))
    }
}

/// The entry that is being applied. It is no argument, because a machine may have its own `apply(_:wantsResponse:)`.
private let indexOfCommand = TaskLocal(wrappedValue: LogIndex.zero)

private struct UnreadableState: Error, CustomStringConvertible {
    let type: String
    let cause: DecodingError

    var description: String {
        """
        \(type) cannot decode the JSON that it encodes. Look for a Decimal that is not a number, or a custom coder \
        (\(cause))
        """
    }
}

extension RaftClient where Machine: CodableStateMachine {
    /// Encodes a command, applies it exactly once and returns its response.
    ///
    /// - Throws: `NotDone`, `OutcomeUnknown` or `AnswerLost`, like the overload that takes bytes. If the command
    ///   cannot be encoded and decoded, throws that error and submits nothing.
    public func submit(_ command: Machine.Command, timeout: Duration = .seconds(5)) async throws -> Machine.Response {
        let encoded = EncodedCommand(bytes: try Machine.encode(command: command), value: command)
        let version = try EncodedCommand.current.withValue(encoded) { try Self.check(encoded.bytes) }
        return try await submit(checked: encoded.bytes, version: version, timeout: timeout)
    }
}

/// The command that the current task has just encoded and read back. The default `canApply` and `requiredVersion` then
/// need not decode it again. The client cannot skip these calls, because a machine may have its own implementations.
private struct EncodedCommand {
    static let current = TaskLocal<EncodedCommand?>(wrappedValue: nil)

    let bytes: [UInt8]
    let value: any Sendable

    static func value<Command>(of bytes: ArraySlice<UInt8>) -> Command? {
        guard let known = current.get(), known.bytes[...] == bytes else { return nil }
        return known.value as? Command
    }
}
