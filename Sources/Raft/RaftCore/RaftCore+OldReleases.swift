// What the core does differently for the servers and data directories of old releases.

// MARK: - Up to 0.7.0: directories (rule P43)

extension RaftCore {
    /// Whether a directory without a joiner's mark may be a joiner's. These releases store no mark, but a joiner starts
    /// without founders.
    static func mayBeUnmarkedJoiner(startingWith configuration: Configuration) -> Bool { configuration.voters.isEmpty }

    /// Whether the log has just promoted this id without recording it, as these releases may. The learner then looks
    /// like a founder. Without its vote, no leader could be elected to record it.
    var isPromotedWithoutRecord: Bool { isAddedWithoutRecord && configuration.isVoter(id) }

    /// Whether the sender may take this server for a founder because of such a promotion, which this log may lack.
    func isForPromotedLearner(_ message: RaftMessage) -> Bool {
        message.receiver == .founder && isAddedWithoutRecord && (message.shownLog ?? .start) >= log.last
    }

    /// Whether `message` counts although it names another directory. In an answer, release 0.7.0 sends the listing of
    /// its own configuration, which may be old.
    func toleratesOldListing(in message: RaftMessage) -> Bool {
        switch message.kind {
        case .preVoteRequest, .voteRequest: false
        case .preVoteResponse, .voteResponse: message.receiver == .founder
        // A term has one leader, so no other directory counts an answer to that leader.
        default: !message.isFromLeader
        }
    }

    /// Whether the log has just added this id, and has not recorded it.
    private var isAddedWithoutRecord: Bool {
        let recent = configurations.lastTwo
        return recent.contains { $0.learners.contains(id) }
            && recent.allSatisfy { $0.listing(of: id).incarnation == nil }
    }
}

// MARK: - Up to 0.6.0: no identity of the cluster (rule P28)

extension RaftCore {
    /// Whether an unexpected directory has sent `message`, and may belong to another cluster. These releases name
    /// neither a receiver nor a cluster, so a newer log proves nothing.
    func mayBeFromOtherCluster(_ message: RaftMessage) -> Bool {
        message.receiver == nil && !expectedDirectory(of: message.from).allows(message.sender)
    }
}

// MARK: - Up to 0.3.0: one chunk of a snapshot at a time

extension RaftCore {
    /// Says whether `peer` discards chunks that arrive while it stores one, as these releases do.
    package mutating func setTakesSingleChunks(_ takesSingleChunks: Bool, of peer: NodeID) {
        if takesSingleChunks { singleChunkPeers.insert(peer) } else { singleChunkPeers.remove(peer) }
    }

    func inflightChunkLimit(of peer: NodeID) -> Int { singleChunkPeers.contains(peer) ? 1 : limits.inflightChunks }
}
