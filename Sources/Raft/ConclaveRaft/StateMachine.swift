public import RaftCore

/// A deterministic state machine that all servers of a cluster replicate.
///
/// ```swift
/// struct Scores: StateMachine {
///     var points: [String: Int] = [:]
///
///     mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
///         let win = try JSONDecoder().decode(Win.self, from: Data(command))
///         points[win.player, default: 0] += win.points
///         return points[win.player, default: 0]
///     }
///
///     func answer(_ player: String) -> Int { points[player, default: 0] }
///
///     static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }
///
///     static func decode(response: [UInt8]) throws -> Int {
///         try JSONDecoder().decode(Int.self, from: Data(response))
///     }
///
///     func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
///         try JSONEncoder().encode(points).withUnsafeBytes(write)
///     }
///
///     mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
///         var data = Data()
///         try read { data.append(contentsOf: $0) }
///         points = try JSONDecoder().decode([String: Int].self, from: data)
///     }
/// }
/// ```
///
/// The same commands in the same order must give the same state and the same responses on every server. So `apply` must
/// not read a clock, use random numbers, or depend on other programs or on the iteration order of a dictionary or set.
/// A node starts with an empty state. It restores the last snapshot, and applies the later commands again.
///
/// If `apply` needs the index of its entry, adopt ``IndexedStateMachine``. Commands wait during a snapshot, unless the
/// machine implements `prepareSnapshot`. A machine that wraps another must forward `apply(_:at:wantsResponse:)`.
///
/// All commands that were committed together are applied one by one. Then `batchEnded` is called. If work is cheaper
/// once per batch, such as a transaction or an index, start it in the first `apply` and finish it in `batchEnded`.
/// Responses may be sent before `batchEnded`. This is safe, because the log makes commands durable, not the state
/// machine.
///
/// There is no method for a whole batch, because one command may affect the next: a command that is repeated within a
/// batch gets the response of the first attempt and is not applied again.
public protocol StateMachine: Sendable {
    /// The response to a command or query.
    associatedtype Response: Sendable
    /// A request that does not change the state.
    associatedtype Query: Sendable

    /// Applies a committed command. Called once per command, in log order.
    ///
    /// ```swift
    /// mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
    ///     let win = try JSONDecoder().decode(Win.self, from: Data(command))
    ///     points[win.player, default: 0] += win.points
    ///     return points[win.player, default: 0]
    /// }
    /// ```
    ///
    /// - Parameters:
    ///   - command: the bytes that a client submitted.
    ///   - wantsResponse: false if no client waits. The response is then ignored.
    /// - Throws: only if this build cannot read the command. The server then stops, so that its state does not diverge.
    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Response

    /// Applies a committed command, given the index of its entry. By default, calls the form without an index.
    ///
    /// The index is the same on all nodes, and grows with each command. It has gaps, because the log has other entries.
    mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, wantsResponse: Bool) throws -> Response

    /// Called after each batch, before a query, snapshot or hash uses the state; does nothing by default.
    ///
    /// ```swift
    /// mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) { pending += command }
    ///
    /// mutating func batchEnded() {
    ///     total = pending.reduce(total, &+)
    ///     pending = []
    /// }
    /// ```
    ///
    /// - Throws: if the state machine cannot continue. The server stops; a restart resumes from the last snapshot.
    mutating func batchEnded() throws

    /// Encodes a response so that any server can return it when the command is retried.
    ///
    /// ```swift
    /// static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }
    /// ```
    static func encode(_ response: Response) -> [UInt8]

    /// Decodes the bytes from `encode`.
    ///
    /// ```swift
    /// static func decode(response: [UInt8]) -> Int { Int(String(decoding: response, as: UTF8.self)) ?? 0 }
    /// ```
    ///
    /// - Throws: if this build cannot read them. The retried command then fails with `AnswerLost`.
    static func decode(response: [UInt8]) throws -> Response

    /// Encodes a query, so that a node with a full disk can forward it to the leader. By default nil: such a node can
    /// then answer queries only while its log is nearly up to date.
    static func encode(query: Query) -> [UInt8]?

    /// Decodes the bytes from `encode(query:)`.
    /// - Throws: if this build cannot read them. The query then fails.
    static func decode(query: [UInt8]) throws -> Query

    /// Returns a copy of the state that later commands do not change, for `writeSnapshot` and `contentHash`.
    ///
    /// ```swift
    /// func prepareSnapshot() -> Orders { Orders(database: database.copy()) }
    /// ```
    ///
    /// If the whole state consists of values, such as arrays and dictionaries, return `self`. State behind a reference
    /// needs a real copy. Several copies may exist at once, so each needs its own storage. Called between two batches.
    /// Commands and queries wait meanwhile, so it must be fast.
    ///
    /// Without this method, or if a class returns itself, commands wait until the snapshot is written. Once a command
    /// is committed meanwhile, `RaftClient.query` waits too, and health checks can fail.
    ///
    /// - Throws: if there is no copy now. The snapshot fails, and the node tries again later.
    func prepareSnapshot() throws -> Self

    /// Writes the whole state in chunks of any size.
    ///
    /// ```swift
    /// func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
    ///     try database.serialized().withUnsafeBytes(write)
    /// }
    /// ```
    ///
    /// Called on the result of `prepareSnapshot`, on another thread, while the original answers queries. A node that
    /// stops does not wait for this method: `write` then throws. A simulation calls it several times on one copy, so
    /// release the copy's resources in a `deinit`.
    ///
    /// - Throws: errors of `write`, or your own. The node keeps its log, reports the error, and tries again later.
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws

    /// Restores the state that `writeSnapshot` wrote. `read` passes the bytes in order, in chunks of any size that are
    /// valid only during the call.
    ///
    /// ```swift
    /// func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
    ///     var bytes: [UInt8] = []
    ///     try read { bytes += $0 }
    ///     database.replaceContent(with: bytes)
    /// }
    /// ```
    ///
    /// Called on the machine that the node was started with. If that is a value, it has applied no command. State
    /// behind a reference may have, so replace all of it.
    ///
    /// - Throws: if this build cannot read the bytes. The server then does not start.
    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws

    /// The memory that the state takes, in bytes. Called after each batch of commands, so it must be fast.
    ///
    /// An estimate is enough, and it may differ between nodes. It is compared with the node's memory limit before a
    /// command is proposed, never while one is applied. By default 0: the limit then does not apply to the state.
    var memoryBytes: Int { get }

    /// Whether `apply` can read a command; by default true.
    ///
    /// ```swift
    /// static func canApply(_ command: ArraySlice<UInt8>) -> Bool { command.count == 1 }
    /// ```
    ///
    /// Each server calls this before it stores a command, because an unreadable command would stop every server. The
    /// result must be true for every command that an earlier build has accepted, and false for a command that this
    /// build understands only in part.
    static func canApply(_ command: ArraySlice<UInt8>) -> Bool

    /// The version of this build's state machine, from 0 (the default) to `UInt32.max`.
    ///
    /// Raise it when you add a command or an argument. See <doc:UpgradingYourStateMachine>.
    static var machineVersion: Int { get }

    /// The first `machineVersion` that applies this command as this build does; 0 by default.
    ///
    /// ```swift
    /// static let machineVersion = 1
    /// static func requiredVersion(of command: ArraySlice<UInt8>) -> Int { command.first == 255 ? 1 : 0 }
    /// ```
    ///
    /// Until every member runs at least that version, the command fails with `NotDone`. Not called while
    /// `machineVersion` is 0.
    static func requiredVersion(of command: ArraySlice<UInt8>) -> Int

    /// Whether a command only frees space, and so is accepted when disk or memory is nearly full; false by default.
    static func freesSpace(_ command: [UInt8]) -> Bool

    /// A hash of the whole state; nil by default.
    ///
    /// Equal states must hash equally, whatever their order in memory. Called like `writeSnapshot`.
    var contentHash: UInt64? { get }

    /// Answers a query from the current state.
    ///
    /// ```swift
    /// func answer(_ lock: String) -> Grant? { grants[lock] }
    /// ```
    func answer(_ query: Query) -> Response
}

extension StateMachine {
    /// Calls the form without an index.
    @inlinable
    public mutating func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, wantsResponse: Bool) throws -> Response
    {
        try apply(command, wantsResponse: wantsResponse)
    }

    /// Throws an error which tells the node that there is no copy. A machine that wraps this one can pass it on.
    public func prepareSnapshot() throws -> Self { throw NoSnapshotCopy() }

    /// The result of `prepareSnapshot`. Nil if the machine itself must be read, and may not change meanwhile.
    package func snapshotCopy() throws -> Self? {
        do {
            let copy = try prepareSnapshot()
            return Self.self is AnyClass && copy as AnyObject === self as AnyObject ? nil : copy
        } catch is NoSnapshotCopy {
            return nil
        }
    }

    /// The memory limit does not apply to the state.
    public var memoryBytes: Int { 0 }

    /// Queries are not forwarded.
    public static func encode(query: Query) -> [UInt8]? { nil }

    /// Always throws, because no query was encoded.
    public static func decode(query: [UInt8]) throws -> Query { throw UnreadableQuery() }

    /// All commands are accepted.
    public static func canApply(_ command: ArraySlice<UInt8>) -> Bool { true }

    /// The first version.
    public static var machineVersion: Int { 0 }

    /// Every version can apply every command.
    public static func requiredVersion(of command: ArraySlice<UInt8>) -> Int { 0 }

    /// No command frees space.
    public static func freesSpace(_ command: [UInt8]) -> Bool { false }

    /// Does nothing.
    public mutating func batchEnded() throws {}

    /// No hash.
    public var contentHash: UInt64? { nil }
}

private struct UnreadableQuery: Error {}

/// A struct may keep its state behind a reference, so only its author knows whether a copy of it is a snapshot.
private struct NoSnapshotCopy: Error, CustomStringConvertible {
    var description: String { "the state machine does not implement prepareSnapshot" }
}
