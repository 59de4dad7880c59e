import ConclaveTestSupport
import Testing

@testable import RaftCore

@Suite("Data directories and promotions", .admitted(.computing)) struct DirectoryRuleTests {
    /// An empty server 1 with the incarnation 7.
    private func joiner() -> RaftCore {
        RaftCore(id: n1, directory: DataDirectory(incarnation: 7, isJoiner: true), configuration: .unknown, seed: 1)
    }

    /// Server 2 sends a configuration as the next entry.
    private func send(_ configuration: Configuration, commit: UInt64, to core: inout RaftCore) {
        let index = core.lastIndex.next
        let entry = LogEntry(term: Term(1), index: index, kind: .configuration, payload: configuration.encoded())
        let append = AppendEntries(
            previous: core.lastPosition,
            entries: [entry],
            leaderCommit: LogIndex(commit),
            readRound: .zero,
            session: .zero
        )
        core.hear(.appendEntries(append), from: n2, term: 1)
        core.timePassed(ticks: 1_000)
    }

    /// The only voter, which has committed `count` commands and then added server 2.
    private func leader(commands count: Int = 0) -> RaftCore {
        var core = RaftCore.lone(voters: 1)
        core.win()
        for _ in 0..<count { _ = core.propose([1]) }
        _ = core.change([.addLearner(n2)])
        core.sync()
        return core
    }

    @Test("P43: a joiner is removed by its own removal, and not by its predecessor's")
    func removal() {
        var core = joiner()
        let without = Configuration(voters: [n2])
        let added = Configuration(voters: [n2], learners: [n1])
        let recorded = Configuration(voters: [n2], learners: [n1], records: [MemberRecord(n1, incarnation: 6)])
        for configuration in [without, added, recorded, without, added] {
            send(configuration, commit: 5, to: &core)
            #expect(!core.isRemoved && !core.isNamed(in: core.configuration))
        }
        send(without, commit: 6, to: &core)
        #expect(core.isRemoved)
    }

    @Test("P43: a joiner that a leader takes for a founder stores nothing, and says so once")
    func takenForFounder() {
        var core = joiner()
        for _ in 0..<2 { core.hear(append(after: .start, terms: [1]), from: n2, term: 1, receiver: .founder) }
        let output = core.takeOutput()
        #expect(output.ticket == nil && output.messages.isEmpty && output.events.count == 1)
    }

    @Test("P43: a founder's id is free for a joiner only when its demotion is committed")
    func demotedFounder() {
        var core = RaftCore.lone(voters: 3)
        core.win()
        core.sync()
        #expect(core.demoteFounder(for: MemberRecord(n3)) == nil)
        core.hear(accepted(1), from: n2, sender: 5)
        #expect(core.demoteFounder(for: MemberRecord(n2)) == nil)
        #expect(core.demoteFounder(for: MemberRecord(n3, incarnation: 7)) == LogIndex(2))
        core.sync()
        #expect(core.configuration.learners == [n3] && core.expectedDirectory(of: n3) == .founder)
        core.hear(accepted(2), from: n2, sender: 5)
        #expect(core.expectedDirectory(of: n3) == .unrecorded)
    }

    @Test("P43: chunks name a founder until its demotion is committed")
    func snapshotForDemotedFounder() {
        var core = RaftCore.lone(term: 1, log: [1, 1, 1])
        core.win()
        core.hear(accepted(4), from: n2)
        core.sync()
        core.snapshotTaken(core.snapshotMetadata(at: LogIndex(4)), keeping: .none)
        #expect(core.demoteFounder(for: MemberRecord(n3, incarnation: 7)) != nil)
        core.hear(rejected(3, hint: .start), from: n3)
        #expect(core.sync().chunksToSend.first?.receiver == .founder)
    }

    @Test("a joiner without a mark is not removed before it is added")
    func unmarkedJoiner() {
        var core = RaftCore(id: n1, configuration: .unknown, seed: 1)
        send(Configuration(voters: [n2]), commit: 5, to: &core)
        #expect(!core.isRemoved)
    }

    @Test("P43: a joiner follows a leader whose log promotes it without a record")
    func promotedWithoutRecord() {
        var core = joiner()
        core.hear(append(after: .start, terms: [1]), from: n2, term: 1, receiver: .unrecorded)
        core.hear(append(after: position(1, 1), terms: [1]), from: n2, receiver: .founder)
        #expect(core.lastIndex == LogIndex(2))
    }

    @Test("P43: a joiner that was promoted without a record votes and campaigns")
    func electionWithoutRecord() {
        var core = joiner()
        send(Configuration(voters: [n2], learners: [n1]), commit: 1, to: &core)
        core.sync()
        core.hear(vote(.start), from: n3, term: 5, receiver: .founder)
        core.hear(.preVoteRequest(last: position(2, 1)), from: n2, receiver: .founder)
        #expect(core.sync().messages.map(\.kind) == [.preVoteResponse(granted: true, campaignTerm: Term(1))])
        send(Configuration(voters: [n1, n2]), commit: 1, to: &core)
        core.sync()
        #expect(core.mayCampaign)
    }

    @Test("P43: an answer that names the leader's predecessor does not count")
    func answerForPredecessor() {
        var core = RaftCore.lone()
        core.win()
        core.hear(accepted(1), from: n2, receiver: .recorded(incarnation: 99))
        #expect(core.commitIndex == .zero)
        core.hear(accepted(1), from: n2, receiver: .recorded(incarnation: core.directory.incarnation))
        #expect(core.commitIndex == LogIndex(1))
    }

    @Test("P43: votes, commits and reads count only the recorded directory")
    func counting() {
        let members = Configuration(voters: [n1, n2], records: [MemberRecord(n2, incarnation: 5)])
        var core = RaftCore(id: n1, configuration: members, seed: 1)
        while core.role == .follower { core.tick() }
        func answer(_ kind: RaftMessage.Kind, counts: (RaftCore, RaftOutput) -> Bool) -> [Bool] {
            [6, 5].map { (sender: UInt64) in
                core.hear(kind, from: n2, sender: sender)
                let output = core.sync()
                return counts(core, output)
            }
        }
        let preVote = RaftMessage.Kind.preVoteResponse(granted: true, campaignTerm: .zero)
        var results = [answer(preVote) { core, _ in core.role == .candidate }]
        results.append(answer(.voteResponse(granted: true)) { core, _ in core.role == .leader })
        results.append(answer(accepted(1)) { core, _ in core.commitIndex == LogIndex(1) })
        core.read(ReadID(1))
        core.sync()
        results.append(answer(accepted(1, round: 1)) { _, output in !output.readsReady.isEmpty })
        #expect(results == Array(repeating: [false, true], count: 4))
    }

    @Test("P28: a leader ignores a second directory of a founder that has answered it")
    func wipedBeforeRecord() {
        var core = RaftCore.lone()
        core.win()
        core.hear(accepted(0), from: n2, sender: 5)
        core.hear(accepted(1), from: n2, sender: 6)
        #expect(core.commitIndex == .zero && !core.mayRecord(n2, incarnation: 6))
    }

    @Test("P43: a learner is recorded after it has accepted the log, and promoted later")
    func recordedFirst() {
        var core = leader()
        core.hear(rejected(2, hint: .start), from: n2, sender: 5)
        #expect(!core.mayRecord(n2, incarnation: 5))
        core.hear(accepted(2), from: n2, sender: 5)
        #expect(core.mayRecord(n2, incarnation: 5) && !core.mayRecord(n2, incarnation: 6))
        #expect(core.change([.promote(n2)]) == .refused(.notRecorded(n2)))
        // Another directory inherits nothing.
        core.hear(accepted(0), from: n2, sender: 6)
        #expect(core.peerStatus[0].match == .zero && !core.mayRecord(n2, incarnation: 5))
    }

    @Test("P44: a learner that lacks a few old entries gets no vote")
    func fewEntries() {
        var core = leader(commands: 3)
        core.hear(accepted(1), from: n2)
        #expect(core.change([.promote(n2)]) == .refused(.notCaughtUp(n2)))
    }

    // The learner is always behind by the commands of `delay` ticks. A round may take 30 ticks, the slowest disk
    // adds 120, and a message carries 1 MiB.
    @Test(
        "P44: a learner under load gets its vote if it is behind briefly or by little",
        arguments: [(14, 1000, true), (40, 1000, false), (40, 1, true), (160, 1, false)]
    )
    func underLoad(delay: Int, commandBytes: Int, isPromoted: Bool) {
        let command = [UInt8](repeating: 1, count: commandBytes)
        var core = leader()
        var commits: [UInt64] = []
        for tick in 0..<400 {
            for _ in 0..<50 { _ = core.propose(command) }
            core.sync()
            commits.append(core.commitIndex.rawValue)
            if tick >= delay { core.hear(accepted(commits[tick - delay]), from: n2) }
            core.tick()
        }
        #expect(((try? core.checkedConfiguration(after: [.promote(n2)])) != nil) == isPromoted)
    }
}
