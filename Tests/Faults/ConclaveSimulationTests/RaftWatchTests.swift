import ConclavePlantedBugs
import ConclaveRaft
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveLinearizability
@testable import ConclaveSimulation
@testable import RaftCore

/// `RaftWatch` passes everything that a server does to the right checkers. `InvariantTests` tests the checkers
/// themselves.
@Suite(.admitted(.computing)) struct RaftWatchTests {
    private final class LastViolation: Sendable {
        private let text = Mutex<String?>(nil)
        var checker: String? { text.withLock { $0.map { String($0.prefix { $0 != ":" }) } } }
        func record(_ violation: String) { text.withLock { $0 = violation } }
    }

    private let violation = LastViolation()
    private let watch: RaftWatch
    private let one = NodeID(1)
    private let two = NodeID(2)
    private let three = NodeID(3)

    init() { watch = RaftWatch(faultInjection: FaultInjection(), onViolation: violation.record) }

    private func entries(_ terms: [UInt64], payload: UInt8 = 0) -> [LogEntry] {
        terms.enumerated().map { place, term in
            LogEntry(term: Term(term), index: LogIndex(UInt64(place) + 1), kind: .command, payload: [payload])
        }
    }

    /// Starts a server whose disk has the first `durable` entries of its log.
    private func start(
        _ id: NodeID,
        term: UInt64,
        log terms: [UInt64] = [],
        durable: Int = .max,
        leads: Bool = false
    ) -> RaftCore {
        var found = RestoredState(
            hardState: RaftHardState(term: Term(term)),
            entries: entries(Array(terms.prefix(durable)))
        )
        let probe = watch.probe(of: id)
        probe.willRestore(&found)
        found.entries = entries(terms)
        var core = RaftCore(id: id, voters: [one, two, three], restored: found, seed: id.rawValue)
        probe.didStart(core)
        if leads {
            let electorate = Electorate(core.configuration, own: id)
            core.state = RoleState(LeaderState(electorate: electorate, uncommittedBytes: 0, termStart: .zero))
        }
        return core
    }

    private func look(at core: RaftCore, applied: UInt64 = 0) {
        var core = core
        watch.probe(of: core.id).didHandle(.other, &core, applied: LogIndex(applied))
    }

    private func apply(_ value: String, at place: Int) {
        let call = RegisterModel.Call.write(value)
        let command = RegisterMachine.command(call, key: "k")
        watch.applied(RegisterMachine.Applied(command: command[...], key: "k", call: call, place: place), by: one)
    }

    @Test("election safety")
    func elections() {
        look(at: start(one, term: 1, leads: true))
        #expect(violation.checker == nil)
        look(at: start(two, term: 1, leads: true))
        #expect(violation.checker == "election safety")
        #expect(watch.isOver)
    }

    @Test("log matching")
    func logs() {
        _ = start(one, term: 1)
        _ = start(two, term: 1)
        watch.probe(of: one).willWrite(nil, snapshot: nil, entries([1, 1]))
        watch.probe(of: two).willWrite(nil, snapshot: nil, entries([1]))
        #expect(violation.checker == nil)
        watch.probe(of: two).willWrite(nil, snapshot: nil, entries([1], payload: 9))
        #expect(violation.checker == "log matching")
    }

    @Test("committed entries never change")
    func committed() {
        var first = start(one, term: 2, log: [1, 1])
        first.commitIndex = LogIndex(2)
        look(at: first)
        var second = start(two, term: 2, log: [1, 2])
        second.commitIndex = LogIndex(1)
        look(at: second)
        #expect(violation.checker == nil)
        second.commitIndex = LogIndex(2)
        look(at: second)
        #expect(violation.checker == "committed entries")
    }

    @Test("leader completeness")
    func completeness() {
        var first = start(one, term: 1, log: [1, 1])
        first.commitIndex = LogIndex(2)
        look(at: first)
        look(at: start(two, term: 2, log: [1, 1], leads: true))
        #expect(violation.checker == nil)
        look(at: start(three, term: 3, log: [1], leads: true))
        #expect(violation.checker == "leader completeness")
    }

    @Test("a leader commits by counting only in its own term")
    func ownTerm() {
        for id in [two, three] { _ = start(id, term: 1, log: [1, 1]) }
        var leader = start(one, term: 2, log: [1, 1], leads: true)
        look(at: leader)
        #expect(violation.checker == nil)
        leader.commitIndex = LogIndex(2)
        look(at: leader)
        #expect(violation.checker == "leader commits own term")
    }

    @Test("committed entries are on a quorum")
    func quorum() {
        for id in [two, three] { _ = start(id, term: 1, log: [1], durable: id == two ? 1 : 0) }
        var leader = start(one, term: 1, log: [1, 1], leads: true)
        leader.commitIndex = LogIndex(1)
        look(at: leader)
        #expect(violation.checker == nil)
        leader.commitIndex = LogIndex(2)
        look(at: leader)
        #expect(violation.checker == "committed on a quorum")
    }

    @Test("persisted entries are on the disk")
    func persisted() {
        look(at: start(one, term: 1, log: [1, 1]))
        #expect(violation.checker == nil)
        look(at: start(two, term: 1, log: [1, 1], durable: 1))
        #expect(violation.checker == "persisted index")
    }

    @Test("servers vote once in a term and keep acknowledged entries")
    func promises() {
        func say(_ kind: RaftMessage.Kind, to receiver: NodeID) {
            watch.promised(RaftMessage(from: one, to: receiver, term: Term(1), kind: kind))
        }
        say(.voteResponse(granted: true), to: two)
        say(.voteResponse(granted: false), to: three)
        say(.appendAccepted(match: LogIndex(2), readRound: .zero, session: .zero), to: two)
        look(at: start(one, term: 1, log: [1, 1]))
        #expect(violation.checker == nil)
        let other = Self()
        look(at: start(one, term: 1, log: [1]))
        #expect(violation.checker == "promises kept")
        for receiver in [two, three] {
            other.watch.promised(
                RaftMessage(from: one, to: receiver, term: Term(1), kind: .voteResponse(granted: true))
            )
        }
        #expect(other.violation.checker == "one vote a term")
    }

    @Test("an unchanged server is checked again after it acknowledges more")
    func promisedMore() {
        let core = start(one, term: 1, log: [1, 1])
        for match in [2, 2, 3] as [UInt64] {
            look(at: core)
            #expect(violation.checker == nil)
            watch.promised(
                RaftMessage(
                    from: one,
                    to: two,
                    term: Term(1),
                    kind: .appendAccepted(match: LogIndex(match), readRound: .zero, session: .zero)
                )
            )
        }
        look(at: core)
        #expect(violation.checker == "promises kept")
    }

    @Test("an unchanged server is checked again after it votes in a term it does not know")
    func votedInALaterTerm() {
        let core = start(one, term: 1)
        look(at: core)
        watch.promised(RaftMessage(from: one, to: two, term: Term(2), kind: .voteResponse(granted: true)))
        #expect(violation.checker == nil)
        look(at: core)
        #expect(violation.checker == "promises kept")
    }

    @Test("an unchanged server is checked again after its disk changes")
    func writtenSince() {
        let core = start(one, term: 2, log: [1, 1])
        let probe = watch.probe(of: one)
        for terms in [[1, 1], [2]] as [[UInt64]] {
            look(at: core)
            probe.willWrite(nil, snapshot: nil, entries(terms))
            look(at: core)
            #expect(violation.checker == nil)
            probe.didWrite()
        }
        look(at: core)
        #expect(violation.checker == "persisted index")
    }

    @Test("a leader changes the membership only after a commit in its term")
    func membership() {
        var leader = start(one, term: 2, log: [1, 2], leads: true)
        look(at: leader)
        #expect(violation.checker == nil)
        leader.configurations = ConfigurationHistory(Configuration(voters: [one, two]), at: LogIndex(2))
        look(at: leader)
        #expect(violation.checker == "membership")
    }

    @Test("indexes never go back and keep their order")
    func progress() {
        var core = start(one, term: 2, log: [1, 1])
        core.commitIndex = LogIndex(2)
        look(at: core, applied: 1)
        #expect(violation.checker == nil)
        look(at: core, applied: 0)
        #expect(violation.checker == "progress")
        let other = Self()
        other.look(at: other.start(one, term: 1, log: [1]), applied: 1)
        #expect(other.violation.checker == "progress")
    }

    @Test("all servers apply the same commands, each once")
    func applied() {
        apply("a", at: 0)
        apply("a", at: 0)
        apply("b", at: 1)
        #expect(violation.checker == nil)
        let other = Self()
        apply("c", at: 1)
        #expect(violation.checker == "state-machine safety")
        other.apply("a", at: 0)
        other.apply("a", at: 1)
        #expect(other.violation.checker == "exactly once")
    }

    @Test("clients get correct answers")
    func clients() {
        apply("a", at: 0)
        watch.answered(.done, to: .write("a"), of: "k", floor: -1)
        watch.answered(.value("a"), to: .read, of: "k", floor: 0)
        #expect(violation.checker == nil && watch.floor(of: "k") == 0)
        watch.answered(.value(nil), to: .read, of: "k", floor: 0)
        #expect(violation.checker == "client oracle")
    }
}
