// The replies to RAFT.INFO, RAFT.HEALTH, RAFT.NODE and RAFT.HASH.

import ConclaveNet
package import ConclaveRaft
import RaftCore

/// What a server knows about its cluster at one moment.
package struct ClusterInfo: Sendable {
    package var conclaveVersion: String
    /// Errors about the clock or the store's time. They do not keep the server from serving.
    package var timeProblems: [String] = []
    package var clusterID: String
    package var incarnation: UInt64
    package var status: RaftStatus
    package var problems: [RaftHealth.Problem]

    package init(
        conclaveVersion: String,
        clusterID: String,
        incarnation: UInt64,
        status: RaftStatus,
        problems: [RaftHealth.Problem]? = nil
    ) {
        self.problems = problems ?? RaftHealth(status).problems
        self.conclaveVersion = conclaveVersion
        self.clusterID = clusterID
        self.incarnation = incarnation
        self.status = status
    }

    /// The reply to RAFT.INFO and RAFT.HEALTH: a map. `errors` is a list of strings, empty if there is no problem.
    package var info: RESPReply {
        let errors = problems.map(\.description) + timeProblems
        let unlinked = status.unlinked.map { RESPReply.integer(Int64(clamping: $0.rawValue)) }
        let encrypted = status.encryptedPeers.map { RESPReply.integer(Int64(clamping: $0.rawValue)) }
        let leader = status.leader
        let leaderAddress = leader.flatMap { status.configuration.record(of: $0)?.clientAddress } ?? ""
        return .map([
            pair("node_id", status.id.rawValue),
            RESPReply.Pair(.bulk(text: "cluster_id"), .bulk(text: clusterID)),
            RESPReply.Pair(.bulk(text: "incarnation"), .bulk(text: String(incarnation, radix: 16))),
            RESPReply.Pair(.bulk(text: "version"), .bulk(text: conclaveVersion)),
            RESPReply.Pair(.bulk(text: "standing"), .bulk(text: status.standing.rawValue)),
            RESPReply.Pair(.bulk(text: "role"), .bulk(text: "\(status.role)")),
            pair("term", status.term.rawValue),
            RESPReply.Pair(.bulk(text: "leader_id"), leader.map { .integer(Int64(clamping: $0.rawValue)) } ?? .null),
            RESPReply.Pair(.bulk(text: "leader_address"), .bulk(text: leaderAddress)),
            pair("voters", UInt64(status.configuration.voters.count)),
            pair("learners", UInt64(status.configuration.learners.count)),
            pair("last_term", status.lastTerm.rawValue),
            pair("last_index", status.lastIndex.rawValue),
            pair("commit_index", status.commitIndex.rawValue),
            pair("applied_index", status.appliedIndex.rawValue),
            pair("snapshot_index", status.snapshotIndex.rawValue),
            pair("log_size", UInt64(status.logSizeBytes)),
            RESPReply.Pair(.bulk(text: "unlinked"), .array(unlinked)),
            RESPReply.Pair(.bulk(text: "encryption"), .bulk(text: status.encryption.rawValue)),
            RESPReply.Pair(.bulk(text: "encrypted_to"), .array(encrypted)),
            RESPReply.Pair(.bulk(text: "catching_up"), status.catchUp.map { .bulk(text: "\($0)") } ?? .null),
            RESPReply.Pair(.bulk(text: "errors"), .array(errors.map { .bulk(text: $0) })),
        ])
    }

    /// The reply to RAFT.NODE: a list of maps.
    package var members: RESPReply {
        .array(status.configuration.members.map(member))
    }

    private func member(_ id: NodeID) -> RESPReply {
        let record = status.configuration.record(of: id) ?? MemberRecord(id)
        return .map([
            pair("id", id.rawValue),
            RESPReply.Pair(
                .bulk(text: "standing"),
                .bulk(text: status.configuration.isVoter(id) ? "voter" : "learner")
            ),
            RESPReply.Pair(.bulk(text: "leader"), .boolean(id == status.leader)),
            RESPReply.Pair(.bulk(text: "address"), .bulk(text: record.peerAddress)),
            RESPReply.Pair(.bulk(text: "client_address"), .bulk(text: record.clientAddress)),
            RESPReply.Pair(
                .bulk(text: "incarnation"),
                record.incarnation.map { .bulk(text: String($0, radix: 16)) } ?? .null
            ),
            RESPReply.Pair(.bulk(text: "to_be_promoted"), .boolean(record.isToBePromoted)),
        ])
    }

    private func pair(_ name: String, _ number: UInt64) -> RESPReply.Pair {
        RESPReply.Pair(.bulk(text: name), .integer(Int64(clamping: number)))
    }
}

extension StateHash {
    /// The reply to RAFT.HASH: a map of the last applied entry's index and term, and the hash in 16 hexadecimal digits.
    package var reply: RESPReply {
        guard let hash else { return .error("ERR", "this state machine has no hash") }
        let digits = String(hash, radix: 16)
        let padded = String(repeating: "0", count: 16 - digits.count) + digits
        return .map([
            RESPReply.Pair(.bulk(text: "index"), .integer(Int64(clamping: last.index.rawValue))),
            RESPReply.Pair(.bulk(text: "term"), .integer(Int64(clamping: last.term.rawValue))),
            RESPReply.Pair(.bulk(text: "hash"), .bulk(text: padded)),
        ])
    }
}
