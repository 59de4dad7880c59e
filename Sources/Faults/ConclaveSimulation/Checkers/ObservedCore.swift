package import RaftCore

/// What the checkers see of a server's core after each step. Checkers return nil, or a description of the violation.
package protocol ObservedCore {
    var id: NodeID { get }
    var role: RaftRole { get }
    var hardState: RaftHardState { get }
    var commitIndex: LogIndex { get }
    var persistedIndex: LogIndex { get }
    var lastIndex: LogIndex { get }
    /// The position before the first entry in memory.
    var logStart: LogPosition { get }
    var snapshot: SnapshotMetadata? { get }
    var snapshotIndex: LogIndex { get }
    var configuration: Configuration { get }
    var configurationIndex: LogIndex { get }
    var isQuarantined: Bool { get }
    func term(at index: LogIndex) -> Term?
}

extension RaftCore: ObservedCore {}

extension ObservedCore {
    var term: Term { hardState.term }
    package var snapshotIndex: LogIndex { snapshot?.last.index ?? .zero }
}
