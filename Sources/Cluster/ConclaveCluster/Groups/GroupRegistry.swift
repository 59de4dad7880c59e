import Conclave
import ConclaveClusterState

/// The groups that this server has opened, and the members that its peers have announced.
final class GroupRegistry: Sendable {
    let table = Guarded(GroupTable())
    /// Only the `GroupAnnouncer` changes it.
    let foreignMembers = Guarded(ForeignMembers())
    /// An actor may have joined or left the group with this name.
    let changes = Topic<(ClusterName, any AnyGroupCandidate)>()
}
