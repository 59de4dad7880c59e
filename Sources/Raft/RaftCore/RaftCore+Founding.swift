// Which servers may found a cluster (rule P28).
//
// A server with an empty data directory belongs to a new cluster, or has lost its data. It cannot tell which. A
// majority that lost its data could elect a leader with an empty log, and shut out the servers that still have theirs.
// So such a server neither campaigns nor votes until one of these has happened:
//
// - The owner says that the cluster is new (`mayFound`).
// - All founders have said that their logs are empty (`foundersAgreed`). If there are any committed entries, at least
//   one founder has a log. A sole founder has no peer to ask, so its owner must declare the cluster new.
// - A leader has contacted it. Then the cluster exists, and this server belongs to it.
//
// The agreement protects data on founders. Once some founders have been replaced, the data may be on servers that were
// added later. If all founders, including the replaced ones, then start without data and with the old list of founders,
// they found an empty cluster. So an operator must start a server that lost its data as a joining server.
//
// None of this is stored. A server that has voted or campaigned has a term on its disk, and need not wait again.

extension RaftCore {
    /// Whether this server has neither entries nor a snapshot, and has not lost any (rule P34).
    var hasNoLog: Bool { lastIndex == .zero && !isQuarantined }

    /// Whether this server may tell other founders that its log is empty.
    package var isEmptyFounder: Bool { hasNoLog && !directory.isJoiner }

    package var isEmptyJoiner: Bool { hasNoLog && directory.isJoiner }

    /// All founders have said that their logs are empty. This server may take part in elections.
    package mutating func foundersAgreed() { awaitsFounding = false }

    /// Until the cluster is founded, only a leader's messages are handled. The first one ends the wait.
    mutating func endsWaitForFounding(_ message: RaftMessage) -> Bool {
        switch message.kind {
        case .appendEntries, .installSnapshot, .acknowledged:
            awaitsFounding = false
            return true
        default: return false
        }
    }
}
