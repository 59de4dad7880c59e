// Stored data may lack two things that rule P43 relies on. A joiner's directory may have no mark, and a log may promote
// a learner before it records that learner's directory.

extension RaftCore {
    /// Whether a directory without a joiner's mark may be a joiner's. A joiner starts without founders.
    static func mayBeUnmarkedJoiner(startingWith configuration: Configuration) -> Bool { configuration.voters.isEmpty }

    /// Whether the log has just promoted this id without recording it. The learner then looks like a founder.
    /// Without its vote, no leader could be elected to record it.
    var isPromotedWithoutRecord: Bool { isAddedWithoutRecord && configuration.isVoter(id) }

    /// Whether the sender may take this server for a founder because of such a promotion, which this log may lack.
    func isForPromotedLearner(_ message: RaftMessage) -> Bool {
        message.receiver == .founder && isAddedWithoutRecord && (message.shownLog ?? .start) >= log.last
    }

    /// Whether the log has just added this id, and has not recorded it.
    private var isAddedWithoutRecord: Bool {
        let recent = configurations.lastTwo
        return recent.contains { $0.learners.contains(id) }
            && recent.allSatisfy { $0.listing(of: id).incarnation == nil }
    }
}
