package enum ConfigurationStep: Hashable, Sendable {
    /// Adds a server that receives the log but has no vote.
    case addLearner(NodeID)
    /// Gives a learner a vote. A leader refuses this if the learner has not caught up.
    case promote(NodeID)
    /// Makes a voter a learner.
    case demote(NodeID)
    case remove(NodeID)
    /// `addLearner` with a record.
    case add(MemberRecord)
    /// Replaces a member's record.
    case describe(MemberRecord)

    package var id: NodeID {
        switch self {
        case .addLearner(let id), .promote(let id), .demote(let id), .remove(let id): id
        case .add(let record), .describe(let record): record.id
        }
    }
}

package enum ConfigurationError: Error, Hashable, Sendable {
    /// A joint configuration has to be left first.
    case isJoint
    /// The step does not apply to the server, such as promoting a voter or removing a server that is not a member.
    case doesNotFit(ConfigurationStep)
    /// There are two steps for one server, or no steps.
    case ambiguous
    case noVoters
}

extension Configuration {
    /// The configuration after `steps`.
    ///
    /// If at most one vote is added or removed, the result is final, because every old quorum shares a voter with every
    /// new quorum (dissertation §4.1). Otherwise the result is an intermediate joint configuration (dissertation §4.3).
    package func changed(by steps: [ConfigurationStep]) throws(ConfigurationError) -> Configuration {
        guard !isJoint else { throw .isJoint }
        guard !steps.isEmpty, Set(steps.map(\.id)).count == steps.count else { throw .ambiguous }
        var newVoters = Set(voters)
        var newLearners = Set(learners)
        var newRecords = records
        for step in steps {
            switch step {
            case .addLearner(let id) where !newVoters.contains(id) && !newLearners.contains(id):
                newLearners.insert(id)
            case .promote(let id) where newLearners.contains(id):
                newLearners.remove(id)
                newVoters.insert(id)
            case .demote(let id) where newVoters.contains(id):
                newVoters.remove(id)
                newLearners.insert(id)
                for place in newRecords.indices where newRecords[place].id == id {
                    newRecords[place].isToBePromoted = false
                }
            case .remove(let id) where newVoters.contains(id) || newLearners.contains(id):
                newVoters.remove(id)
                newLearners.remove(id)
            case .add(let record) where !newVoters.contains(record.id) && !newLearners.contains(record.id):
                newLearners.insert(record.id)
                newRecords.append(record)
            case .describe(let record) where newVoters.contains(record.id) || newLearners.contains(record.id):
                newRecords.removeAll { $0.id == record.id }
                newRecords.append(record)
            case .addLearner, .promote, .demote, .remove, .add, .describe:
                throw .doesNotFit(step)
            }
        }
        guard !newVoters.isEmpty else { throw .noVoters }
        if newVoters.symmetricDifference(voters).count <= 1 {
            return Configuration(voters: Array(newVoters), learners: Array(newLearners), records: newRecords)
        }
        return Configuration(
            voters: Array(newVoters),
            outgoing: voters,
            learners: newLearners.subtracting(voters).sorted(),
            learnersNext: newLearners.intersection(voters).sorted(),
            records: newRecords
        )
    }

    package var left: Configuration {
        Configuration(voters: voters, learners: learners + learnersNext, records: records)
    }
}
