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
    /// The `id` under which the checkers know the server that `configuration` means by this member.
    func server(of member: NodeID) -> NodeID
}

extension RaftCore: ObservedCore {}

extension ObservedCore {
    var term: Term { hardState.term }
    package var snapshotIndex: LogIndex { snapshot?.last.index ?? .zero }
    package func server(of member: NodeID) -> NodeID { member }
}

/// A core under the number of its simulated server. The two differ if operators reuse ids: see `Installation`.
struct NumberedCore: ObservedCore {
    let core: RaftCore
    let id: NodeID
    let reusesIDs: Bool

    var role: RaftRole { core.role }
    var hardState: RaftHardState { core.hardState }
    var commitIndex: LogIndex { core.commitIndex }
    var persistedIndex: LogIndex { core.persistedIndex }
    var lastIndex: LogIndex { core.lastIndex }
    var logStart: LogPosition { core.logStart }
    var snapshot: SnapshotMetadata? { core.snapshot }
    var snapshotIndex: LogIndex { core.snapshotIndex }
    var configuration: Configuration { core.configuration }
    var configurationIndex: LogIndex { core.configurationIndex }
    var isQuarantined: Bool { core.isQuarantined }

    func term(at index: LogIndex) -> Term? { core.term(at: index) }

    /// A member without a recorded directory is the founder, whose number is its id.
    func server(of member: NodeID) -> NodeID {
        guard reusesIDs, let incarnation = configuration.record(of: member)?.incarnation else { return member }
        return NodeID(incarnation)
    }
}
