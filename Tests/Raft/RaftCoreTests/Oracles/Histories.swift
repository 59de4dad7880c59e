import ConclaveTestSupport

@testable import RaftCore

/// The number of random histories in which a computation is compared with a naive one.
let oracleHistories = testSize(quick: 20_000, full: 100_000)

/// Runs `history` for each seed, on all processors. Returns some of the seeds for which it is false.
func wrongSeeds(
    histories: Int = oracleHistories,
    _ history: @escaping @Sendable (inout TestRandom) -> Bool
) async -> [UInt64] {
    let shares = 8
    return await withTaskGroup(of: [UInt64].self) { group in
        for share in 0..<shares {
            group.addTask {
                var wrong: [UInt64] = []
                var seed = UInt64(share)
                while seed < UInt64(histories) && wrong.count < 3 {
                    var random = TestRandom(seed: seed)
                    if !history(&random) { wrong.append(seed) }
                    seed += UInt64(shares)
                }
                return wrong
            }
        }
        return await group.reduce(into: []) { $0 += $1 }
    }
}

/// A configuration as sets of bits, with naive operations. Bit 0 is server 1.
struct Membership: Equatable, Sendable {
    static let servers = 9
    /// The servers in each set of bits.
    private static let lists: [[NodeID]] = (0..<1 << servers).map(NodeID.all(inBits:))

    var voters = 0
    var outgoing = 0
    var learners = 0
    var learnersNext = 0

    /// A random configuration of one to nine servers.
    init(_ random: inout TestRandom) {
        let bits = random.next()
        let all = 1 << (1 + Int(bits >> 60) % Self.servers) - 1
        voters = Int(truncatingIfNeeded: bits) & all
        if voters == 0 { voters = 1 }
        if bits >> 59 & 1 == 1 { outgoing = Int(bits >> 9) & all }
        learners = Int(bits >> 18) & all & ~(voters | outgoing)
        learnersNext = Int(bits >> 27) & outgoing & ~voters
    }

    init(_ configuration: Configuration) {
        voters = Self.set(configuration.voters)
        outgoing = Self.set(configuration.outgoing)
        learners = Self.set(configuration.learners)
        learnersNext = Self.set(configuration.learnersNext)
    }

    private static func set(_ ids: [NodeID]) -> Int {
        var set = 0
        for id in ids { set |= bit(id) }
        return set
    }

    static func bit(_ id: NodeID) -> Int { 1 << (Int(id.rawValue) - 1) }
    static func list(_ set: Int) -> [NodeID] { lists[set] }

    var members: Int { voters | outgoing | learners }

    var configuration: Configuration {
        Configuration(
            voters: Self.lists[voters],
            outgoing: Self.lists[outgoing],
            learners: Self.lists[learners],
            learnersNext: Self.lists[learnersNext]
        )
    }

    func isQuorum(_ set: Int) -> Bool {
        (set & voters).nonzeroBitCount * 2 > voters.nonzeroBitCount
            && (outgoing == 0 || (set & outgoing).nonzeroBitCount * 2 > outgoing.nonzeroBitCount)
    }

    /// Whether any quorum of one and any quorum of the other share a server.
    func overlaps(_ other: Membership) -> Bool {
        let all = 1 << Self.servers - 1
        for set in 0...all where isQuorum(set) && other.isQuorum(all & ~set) { return false }
        return true
    }

    /// The configuration after a joint one.
    var left: Membership {
        var left = self
        left.outgoing = 0
        left.learners |= learnersNext
        left.learnersNext = 0
        return left
    }

    /// The configuration after `steps`. Nil if they are invalid, or if no voters remain.
    func changed(by steps: [ConfigurationStep]) -> Membership? {
        var newVoters = voters
        var newLearners = learners
        var seen = 0
        for step in steps {
            let bit = Self.bit(step.id)
            if seen & bit != 0 { return nil }
            seen |= bit
            switch step {
            case .addLearner, .add:
                if members & bit != 0 { return nil }
                newLearners |= bit
            case .promote:
                if learners & bit == 0 { return nil }
                newLearners &= ~bit
                newVoters |= bit
            case .demote:
                if voters & bit == 0 { return nil }
                newVoters &= ~bit
                newLearners |= bit
            case .remove:
                if members & bit == 0 { return nil }
                newVoters &= ~bit
                newLearners &= ~bit
            case .describe:
                if members & bit == 0 { return nil }
            }
        }
        guard newVoters != 0, !steps.isEmpty else { return nil }
        var after = self
        after.voters = newVoters
        after.learners = newLearners
        if (newVoters ^ voters).nonzeroBitCount > 1 {
            after.outgoing = voters
            after.learners = newLearners & ~voters
            after.learnersNext = newLearners & voters
        }
        return after
    }
}

extension NodeID {
    /// Bit 0 is server 1. As one expression with `filter` and `map`, this takes the compiler more than ten seconds.
    static func all(inBits bits: Int) -> [NodeID] {
        var ids: [NodeID] = []
        for place in 0..<Int.bitWidth where bits & (1 << place) != 0 { ids.append(NodeID(UInt64(place + 1))) }
        return ids
    }
}
