import ConclaveClusterState
import RaftCore

/// The members of the cluster, and whether one of them is suspended or has no membership.
struct MemberStatus {
    var all: [NodeID] = []
    var isAnyAbsent = false
    var ownership = Ownership()

    /// Whether the process is known to have ended: its server was removed, or runs another one.
    func hasEnded(_ owner: ServerProcess) -> Bool {
        !all.contains(owner.server)
            || ownership.membership(of: owner.server).map { $0.process != owner.process } == true
    }
}
