public import RaftCore

/// A state machine whose `apply` needs the index of its command's entry.
///
/// ```swift
/// func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, wantsResponse: Bool) -> Int {
///     database.run("INSERT INTO orders VALUES (?, ?)", Int(index.rawValue), Int(command.first ?? 0))
///     return Int(index.rawValue)
/// }
/// ```
///
/// Implement ``StateMachine/apply(_:at:wantsResponse:)`` instead of the form without an index.
public protocol IndexedStateMachine: StateMachine {}

extension IndexedStateMachine {
    /// Always throws. A node calls the form with an index, and so must a machine that wraps this one.
    public mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Response {
        throw MissingIndex(machine: "\(Self.self)")
    }

    /// Hides the default of `StateMachine`, so that the compiler demands this method.
    @available(*, unavailable, message: "an IndexedStateMachine must implement apply(_:at:wantsResponse:)")
    public mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, wantsResponse: Bool) throws -> Response
    {
        throw MissingIndex(machine: "\(Self.self)")
    }
}

/// A `CodableStateMachine` whose `apply` needs the index of its command's entry.
///
/// ```swift
/// struct Letters: IndexedCodableStateMachine {
///     enum Command: Codable { case add(String), sent(id: UInt64) }
///     enum Query: Codable { case oldest }
///     var unsent: [Letter] = []
///
///     mutating func apply(_ command: Command, at index: LogIndex) -> Letter? {
///         switch command {
///         case .add(let text): unsent.append(Letter(id: index.rawValue, text: text))
///         case .sent(let id): unsent.removeAll { $0.id == id }
///         }
///         return unsent.first
///     }
///
///     func answer(_ query: Query) -> Letter? { unsent.first }
///
///     func prepareSnapshot() -> Self { self }
/// }
/// ```
///
/// Implement `apply(_:at:)` instead of `apply(_:)`.
public protocol IndexedCodableStateMachine: CodableStateMachine {
    /// A request that may change the state.
    associatedtype Command

    /// Applies a committed command. Called once per command, in log order. Report a rejection in the response.
    ///
    /// ```swift
    /// mutating func apply(_ command: Command, at index: LogIndex) -> Letter? {
    ///     switch command {
    ///     case .add(let text): unsent.append(Letter(id: index.rawValue, text: text))
    ///     case .sent(let id): unsent.removeAll { $0.id == id }
    ///     }
    ///     return unsent.first
    /// }
    /// ```
    ///
    /// The index is the same on all nodes, and grows with each command. It has gaps, because the log has other entries.
    mutating func apply(_ command: Command, at index: LogIndex) -> Response
}

extension IndexedCodableStateMachine {
    /// Stops the program. A node calls the form with an index, and so must a machine that wraps this one.
    public mutating func apply(_ command: Command) -> Response {
        preconditionFailure("\(MissingIndex(machine: "\(Self.self)"))")
    }

    /// Always throws. A node calls the form with an index, and so must a machine that wraps this one.
    public mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Response {
        throw MissingIndex(machine: "\(Self.self)")
    }

    /// Decodes the command and applies it.
    public mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, wantsResponse: Bool) throws -> Response
    {
        apply(try Self.decode(command: command), at: index)
    }
}

private struct MissingIndex: Error, CustomStringConvertible {
    let machine: String

    var description: String {
        "\(machine) needs the index of each command. Call the form of apply that has `at:`, also from a wrapper"
    }
}
