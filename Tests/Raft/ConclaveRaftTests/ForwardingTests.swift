import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("Commands that are passed on", .admitted(.realTime), .timeLimit(.minutes(1)))
struct ForwardingTests {
    /// The messages that a test observes.
    private final class Seen<Value: Sendable>: Sendable {
        private let values = Mutex<[Value]>([])
        var all: [Value] { values.withLock { $0 } }

        /// The number of this message, starting at 1.
        @discardableResult
        func add(_ value: Value) -> Int {
            values.withLock { values in
                values.append(value)
                return values.count
            }
        }
    }

    @Test("a follower's client fails at once, with no effect, if the leader is overloaded")
    func overloaded() async throws {
        // The request's timeout is longer than the test may take, so only the leader's refusal can end it.
        let cluster = try TestCluster(3, requestTimeout: .seconds(3_600)) { $0.uncommittedEntries = 0 }
        let leader = await cluster.leader()
        let follower = try #require(cluster.ids.first { $0 != leader })
        let start = ContinuousClock.now
        #expect(await cluster.insist { await cluster.propose(1, on: follower) } == .failure(.overloaded))
        if TestSettings.measures { #expect(ContinuousClock.now - start < .seconds(10)) }
        await cluster.shutdown()
    }

    @Test("a command that an old leader refuses is applied once by the new leader")
    func triedAgain() async throws {
        let cluster = try TestCluster(3, requestTimeout: .seconds(3_600))
        let leader = await cluster.leader()
        let follower = try #require(cluster.ids.first { $0 != leader })
        let passed = Seen<ForwardedProposal>()
        let network = cluster.network
        network.setFilter { message, from, to in
            guard case .proposal(let proposal) = message, passed.add(proposal) == 1 else { return true }
            guard let id = ProposalHeader.id(of: proposal.payload) else { return true }
            let refusal = RefusedProposal(id: id, term: proposal.term, reason: .notLeading)
            network.deliver(.proposalRefused(refusal), from: to, to: from)
            return false
        }
        let start = ContinuousClock.now
        #expect(await cluster.insist { await cluster.propose(1, on: follower) } == .success(1))
        if TestSettings.measures { #expect(ContinuousClock.now - start < .seconds(10)) }
        #expect(passed.all.count == 2)
        await cluster.shutdown()
    }

    @Test("a refusal for another process, another term or a finished command is ignored")
    func staleRefusals() async throws {
        let cluster = try TestCluster(3)
        let leader = await cluster.leader()
        let follower = try #require(cluster.ids.first { $0 != leader })
        let network = cluster.network
        let refused = Seen<RefusedProposal>()
        network.setFilter { message, from, to in
            guard case .proposal(let proposal) = message, let id = ProposalHeader.id(of: proposal.payload) else {
                return true
            }
            var otherProcess = id
            var otherTerm = proposal.term
            otherProcess.process &+= 1
            otherTerm = Term(otherTerm.rawValue + 1)
            for refusal in [
                RefusedProposal(id: otherProcess, term: proposal.term, reason: .overloaded),
                RefusedProposal(id: id, term: otherTerm, reason: .overloaded),
            ] {
                network.deliver(.proposalRefused(refusal), from: to, to: from)
            }
            refused.add(RefusedProposal(id: id, term: proposal.term, reason: .overloaded))
            return true
        }
        #expect(await cluster.insist { await cluster.propose(1, on: follower) } == .success(1))
        for refusal in refused.all { network.deliver(.proposalRefused(refusal), from: leader, to: follower) }
        #expect(await cluster.insist { await cluster.propose(1, on: follower) } == .success(2))
        await cluster.shutdown()
    }

    @Test("a server refuses a forwarded command if it does not lead in the given term")
    func notLeading() async throws {
        let cluster = try TestCluster(3)
        let leader = await cluster.leader()
        let follower = try #require(cluster.ids.first { $0 != leader })
        let (refusals, end) = AsyncStream.makeStream(of: RefusedProposal.self)
        cluster.network.setFilter { message, _, _ in
            if case .proposalRefused(let refusal) = message { end.yield(refusal) }
            return true
        }
        let id = ProposalID(process: 7, sequence: 1)
        let proposal = ForwardedProposal(
            term: Term(999),
            payload: ProposalHeader(id: id, purpose: .command).payload([1])
        )
        cluster.network.deliver(.proposal(proposal), from: follower, to: leader)
        cluster.network.deliver(.proposal(proposal), from: leader, to: follower)
        var heard: [RefusedProposal] = []
        for await refusal in refusals {
            heard.append(refusal)
            if heard.count == 2 { break }
        }
        let expected = RefusedProposal(id: id, term: Term(999), reason: .notLeading)
        #expect(heard == [expected, expected])
        await cluster.shutdown()
    }
}
