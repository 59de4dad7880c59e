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
}

enum LauncherTimer: Hashable, Sendable {
    case restart(NodeID)
    /// The time for an orderly stop is over.
    case stopPatience
    /// The time to exit after SIGKILL is over.
    case killPatience
}

/// What the shell must do, in this order.
enum LauncherAction: Equatable {
    /// Start the server's process and answer with `spawned` or `spawnFailed`.
    case spawn(NodeID)
    case writeProcessID(NodeID, pid: Int32)
    case removeProcessID(NodeID)
    case terminate(pid: Int32)
    case kill(pid: Int32)
    case schedule(LauncherTimer, after: Duration)
    case announce(Announcement)
    /// Always the last action.
    case exit(ExitCode)
}
