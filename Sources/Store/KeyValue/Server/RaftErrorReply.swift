import ConclaveRaft

extension RaftError {
    /// The error for a Redis client. After `TIMEOUT` and `UNKNOWN` the outcome is unknown: the command may or may not
    /// be applied, now or later. After any other code this attempt was not and will not be applied.
    ///
    /// Redis's own words `CLUSTERDOWN` and `BUSY` would not do. After them, libraries send a whole pipeline again,
    /// although its later writes may have been applied.
    package var reply: RESPReply {
        switch self {
        case .notDone(.noLeader): .error("NOLEADER", "No raft leader")
        case .notDone(.overloaded): .error("OVERLOADED", "Too many commands wait for the cluster, try again later")
        case .notDone(.tooLarge): .error("ERR", "The command is too long for an entry of the replicated log")
        case .notDone(.diskFull):
            .error("MISCONF", "The disk of this server, or of most servers, is full: delete keys or free space")
        case .notDone(.outOfMemory): .failure(.outOfMemory)
        case .notDone(.answerTooLarge):
            .error(
                "MISCONF",
                "The server's disk is full, and the reply is too long to get from the leader: ask another server"
            )
        case .notAdmitted(let gap): .error("ERR", "Not applied: \(gap)")
        case .session(.unknownSession): .error("NOSESSION", "No such session: it has expired or never existed")
        case .session(.answerForgotten):
            .error("DONE", "The command was already applied; its reply is no longer stored")
        case .session(.windowExceeded): .error("WINDOW", "Too many commands of this session are unanswered")
        case .unknown(.timeout):
            .error("TIMEOUT", "No answer from the cluster in time: the command may or may not be applied")
        case .unknown(.serverStopped):
            .error("UNKNOWN", "The server stopped before the reply: the command may or may not be applied")
        case .unknown(.snapshotReceived):
            .error(
                "UNKNOWN",
                "The server received a snapshot before the reply: the command may or may not have been applied"
            )
        }
    }
}
