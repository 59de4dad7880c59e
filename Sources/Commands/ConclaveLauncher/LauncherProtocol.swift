import ConclaveProgram
import ConclaveStoreNode
import RaftCore

enum LauncherEvent: Equatable, Sendable {
    case begin
    case spawned(NodeID, pid: Int32)
    case spawnFailed(NodeID, reason: String)
    case wrote(NodeID, line: String)
    /// A server's process has exited and was reaped. Its pid may be reused.
    /// - Parameter hasOtherVersion: the server ran an upgraded program, and the next start can use the launcher's own
    ///   version.
    case exited(NodeID, ChildExit, hasOtherVersion: Bool = false)
    case timerFired(LauncherTimer)
    case stopRequested
    case outputClosed
    case fault(ProcessFault, NodeID)
    case replacementRequested(NodeID)
    /// - Parameter failure: nil if the change is committed.
    case membershipChanged(ServerReplacement.Step, NodeID, failure: String?)
}

enum LauncherTimer: Hashable, Sendable {
    case restart(NodeID)
    /// The time for an orderly stop is over.
    case stopTimeout
    /// The time to exit after SIGKILL is over.
    case killTimeout
}

/// What the shell must do, in this order.
enum LauncherAction: Equatable {
    /// Start the server's process and answer with `spawned` or `spawnFailed`.
    case spawn(NodeID)
    case writeProcessID(NodeID, pid: Int32)
    case removeProcessID(NodeID)
    case terminate(pid: Int32)
    case kill(pid: Int32)
    case pause(pid: Int32)
    case resume(pid: Int32)
    /// Ask the cluster for the change, and answer later with `membershipChanged`.
    case changeMembership(ServerReplacement.Step, NodeID)
    /// Give the server an empty directory. It has no process and is not a member.
    case setDataAside(NodeID)
    case schedule(LauncherTimer, after: Duration)
    case announce(Announcement)
    /// Always the last action.
    case exit(ExitCode)
}
