package import RaftCore

/// A leader's report on each other member, in nanoseconds.
package struct PeerSilence: Sendable {
    /// How long the member has not answered.
    package var unanswered: [NodeID: UInt64] = [:]
    /// How long its state has certainly not followed the log, because it is silent or is receiving a snapshot.
    package var outOfDate: [NodeID: UInt64] = [:]
}
