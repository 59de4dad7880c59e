/// Majorities. The tests compare the results with a naive computation (rule P5).
enum QuorumMath {
    /// More than half of the voters, so that any two quorums share a voter.
    static func size(voters: Int) -> Int { voters / 2 + 1 }

    /// The greatest value that a quorum has reached. `values` has one value for each voter and is sorted in place.
    ///
    /// Uses an insertion sort, since there are seldom more than seven voters.
    static func reached<Value: Comparable>(_ values: inout [Value]) -> Value {
        precondition(!values.isEmpty, "a cluster has at least one voter")
        for end in 1..<max(values.count, 1) {
            var slot = end
            while slot > 0 && values[slot] > values[slot - 1] {
                values.swapAt(slot, slot - 1)
                slot -= 1
            }
        }
        return values[size(voters: values.count) - 1]
    }
}

/// The number of voters, and whether this server is one of them. `Progress` has the votes of the others.
package struct Electorate: Sendable {
    /// Voters in each half of the configuration. `outgoing` is zero unless it is joint.
    package let voters: Int
    package let outgoing: Int
    /// The halves in which this server has a vote.
    package let own: VotingHalves

    package init(voters: Int, outgoing: Int, own: VotingHalves) {
        self.voters = voters
        self.outgoing = outgoing
        self.own = own
    }

    init(_ configuration: Configuration, own id: NodeID) {
        voters = configuration.voters.count
        outgoing = configuration.outgoing.count
        own = VotingHalves(of: id, in: configuration)
    }

    /// Whether this server and the peers for which `holds` is true are a quorum of each half.
    func isQuorum(_ peers: [Progress], where holds: (Progress) -> Bool) -> Bool {
        var inVoters = own.contains(.voters) ? 1 : 0
        var inOutgoing = own.contains(.outgoing) ? 1 : 0
        for place in peers.indices where !peers[place].votes.isEmpty && holds(peers[place]) {
            if peers[place].votes.contains(.voters) { inVoters += 1 }
            if peers[place].votes.contains(.outgoing) { inOutgoing += 1 }
        }
        return inVoters >= QuorumMath.size(voters: voters)
            && (outgoing == 0 || inOutgoing >= QuorumMath.size(voters: outgoing))
    }

    /// The greatest index that a quorum of each half has on disk. This server has `ownMatch`, each peer its `match`.
    func reached(_ peers: [Progress], ownMatch: LogIndex, scratch: inout [LogIndex]) -> LogIndex {
        let reached = reached(.voters, peers, ownMatch, &scratch)
        return outgoing == 0 ? reached : min(reached, self.reached(.outgoing, peers, ownMatch, &scratch))
    }

    private func reached(
        _ half: VotingHalves,
        _ peers: [Progress],
        _ ownMatch: LogIndex,
        _ scratch: inout [LogIndex]
    ) -> LogIndex {
        scratch.removeAll(keepingCapacity: true)
        if own.contains(half) { scratch.append(ownMatch) }
        for place in peers.indices where peers[place].votes.contains(half) { scratch.append(peers[place].match) }
        return QuorumMath.reached(&scratch)
    }
}

struct VoteTally: Sendable {
    enum Verdict {
        /// Each half has a quorum of granted votes.
        case won
        /// In one half, the remaining votes are too few for a quorum.
        case lost
        case open
    }

    private var halves: [Half] = []

    private struct Half: Sendable {
        let voters: [NodeID]
        var answers: [Bool?]

        init(_ voters: [NodeID]) {
            self.voters = voters
            answers = Array(repeating: nil, count: voters.count)
        }

        mutating func record(_ voter: NodeID, granted: Bool) {
            guard let place = voters.firstIndex(of: voter), answers[place] == nil else { return }
            answers[place] = granted
        }

        var verdict: Verdict {
            let needed = QuorumMath.size(voters: voters.count)
            if answers.count(where: { $0 == true }) >= needed { return .won }
            return answers.count(where: { $0 == false }) > voters.count - needed ? .lost : .open
        }
    }

    init(_ configuration: Configuration) {
        halves.append(Half(configuration.voters))
        if configuration.isJoint { halves.append(Half(configuration.outgoing)) }
    }

    /// Records an answer. Only a voter's first answer counts.
    mutating func record(_ voter: NodeID, granted: Bool) {
        for place in halves.indices { halves[place].record(voter, granted: granted) }
    }

    var verdict: Verdict {
        let verdicts = halves.map(\.verdict)
        if verdicts.contains(.lost) { return .lost }
        return verdicts.contains(.open) ? .open : .won
    }
}
