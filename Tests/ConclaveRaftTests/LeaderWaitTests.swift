import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("How long a request waits")
struct LeaderWaitTests {
    private final class Results: Sendable {
        private let results = Mutex<[Result<Int, RaftError>]>([])
        var all: [Result<Int, RaftError>] { results.withLock { $0 } }
        func add(_ result: Result<Int, RaftError>) { results.withLock { $0.append(result) } }
    }

    private let done = Result<Int, RaftError>.success(0)
    private let refused = Result<Int, RaftError>.failure(.noLeader)
    private let timedOut = Result<Int, RaftError>.failure(.timeout)

    private func write(bytes: Int = 1, to server: RaftServer<CountingMachine>, _ results: Results) {
        let command = [UInt8](repeating: CountingMachine.overwriting, count: bytes)
        server.propose(command, CommandCompletion<CountingMachine> { results.add($0.map { _ in 0 }) })
    }

    /// Sends a write, a read and an operator's request. Each counts as `done` if a leader has answered it.
    private func askAll(_ server: RaftServer<CountingMachine>) -> Results {
        let results = Results()
        write(to: server, results)
        server.read(QueryCompletion(7) { results.add($0) })
        let completion = AdminCompletion { result in
            if case .failure(.request(let error)) = result {
                results.add(.failure(error))
            } else {
                results.add(.success(0))
            }
        }
        server.administrate(.promote(NodeID(9)), completion)
        return results
    }

    @Test("requests that arrive before a leader is known are held, and applied once")
    func afterStart() throws {
        let cluster = try SteppedCluster(3) { $0.waitsForLeader = true }
        let results = cluster.ids.map { askAll(cluster.server($0)) }
        cluster.pass(.milliseconds(1200))
        for each in results { #expect(each.all == [done, done, done]) }
        let count = cluster.read(CountingMachine.overwriting, on: cluster.ids[0])
        cluster.pass(.milliseconds(5))
        #expect(count.value == .success(3))
    }

    @Test("a server that is cut off holds requests briefly, and then refuses them at once")
    func cutOff() throws {
        let cluster = try SteppedCluster(3) { $0.waitsForLeader = true }
        for _ in 0..<2 {
            let id = cluster.elect()
            cluster.network.isolate(id)
            cluster.pass(.seconds(1))
            let held = askAll(cluster.server(id))
            cluster.pass(.seconds(1))
            #expect(held.all.isEmpty)
            cluster.pass(.milliseconds(400))
            #expect(held.all == [refused, refused, refused])
            let later = askAll(cluster.server(id))
            cluster.steps.settle()
            #expect(later.all == [refused, refused, refused])
            cluster.network.heal()
            let count = cluster.read(CountingMachine.overwriting, on: cluster.elect())
            cluster.pass(.milliseconds(200))
            #expect(count.value == .success(0))
        }
    }

    @Test("a slow heartbeat does not delay the timeout")
    func slowHeartbeat() throws {
        let cluster = try SteppedCluster(3) {
            $0.setTimes(heartbeat: .seconds(1), electionTimeout: .seconds(3))
            $0.requestTimeout = .milliseconds(1200)
        }
        let (leader, results) = (cluster.elect(), Results())
        cluster.network.setFilter { _, _, _ in false }
        write(to: cluster.server(leader), results)
        cluster.pass(.milliseconds(1450))
        #expect(results.all == [timedOut])
    }

    @Test("a long command outlasts the timeout only under its leader, and not forever")
    func longCommand() {
        let size = PendingProposals<Int>.promptBytes
        func expired(at now: UInt64, leaderTerm: UInt64?) -> [Int] {
            var proposals = PendingProposals<Int>()
            for (number, bytes) in [size + 1000, size].enumerated() {
                let payload = [UInt8](repeating: 0, count: bytes)
                proposals.add(.init(payload: payload, completion: number, term: Term(1), deadline: 50))
            }
            let transfer = leaderTerm.map { (term: Term($0), bytesPerTick: 10) }
            return proposals.expire(at: now, transfer: transfer).map(\.completion)
        }
        #expect(expired(at: 50, leaderTerm: 1) == [1])
        #expect(expired(at: 149, leaderTerm: 1) == [1])
        #expect(expired(at: 150, leaderTerm: 1) == [0, 1])
        #expect(expired(at: 50, leaderTerm: 2) == [0, 1])
        #expect(expired(at: 50, leaderTerm: nil) == [0, 1])
    }

    @Test("a long command that reaches the leader after the timeout succeeds")
    func slowLink() throws {
        let cluster = try SteppedCluster(3) { $0.requestTimeout = .milliseconds(200) }
        let (leader, results) = (cluster.elect(), Results())
        let follower = try #require(cluster.ids.first { $0 != leader })
        let underWay = Mutex<WireMessage?>(nil)
        cluster.network.setFilter { message, _, _ in
            guard case .proposal = message else { return true }
            underWay.withLock { $0 = message }
            return false
        }
        write(bytes: 5 << 18, to: cluster.server(follower), results)
        cluster.pass(.seconds(1))
        cluster.network.setFilter { _, _, _ in true }
        let message = underWay.withLock { $0 }
        cluster.network.deliver(try #require(message), from: follower, to: leader)
        cluster.pass(.milliseconds(200))
        #expect(results.all == [done])
    }
}
