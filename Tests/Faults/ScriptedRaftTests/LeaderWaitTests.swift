import Conclave
import ConclaveNet
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft
@testable import ConclaveSimulation

/// Like TCP, drops frames until its links are up. The test decides when that is.
private final class LateLinks: Transport {
    private let state = Mutex<(network: (any Transport)?, sink: (any TransportSink)?, links: Int)>((nil, nil, 0))
    private let peers = [NodeID(1), NodeID(2)]

    /// Passes on only the frames.
    private struct Frames: TransportSink {
        let sink: any TransportSink

        func received(_ frame: UnsafeRawBufferPointer, from peer: NodeID, incarnation: UInt64?) throws {
            try sink.received(frame, from: peer, incarnation: incarnation)
        }
        func linkUp(_ peer: NodeID, incarnation: UInt64) {}
        func linkDown(_ peer: NodeID, _ reason: LinkFailure) {}
    }

    var connectsOnSend: Bool { false }

    /// Takes the place of the third server's transport.
    func wrap(_ id: NodeID, _ network: any Transport) -> any Transport {
        guard id == NodeID(3) else { return network }
        state.withLock { $0.network = network }
        return self
    }

    /// Adds or ends one link to each peer.
    func change(isUp: Bool) {
        state.withLock { $0.links += isUp ? 1 : -1 }
        let sink = state.withLock { $0.sink }
        for peer in peers {
            if isUp { sink?.linkUp(peer, incarnation: peer.rawValue) } else { sink?.linkDown(peer, .closed) }
        }
    }

    func start<Message>(under context: borrowing Context<Message>, sink: any TransportSink) throws {
        state.withLock { $0.sink = sink }
        try state.withLock { $0.network }?.start(under: context, sink: Frames(sink: sink))
    }

    func setPeers(_ peers: [NodeID: HostAddress]) {}

    func send(_ frame: [UInt8], to peer: NodeID) {
        state.withLock { $0.links > 0 ? $0.network : nil }?.send(frame, to: peer)
    }
}

@Suite("How long a request waits", .admitted(.computing))
struct LeaderWaitTests {
    private final class Results: Sendable {
        private let results = Mutex<[Result<Int, RaftError>]>([])
        var all: [Result<Int, RaftError>] { results.withLock { $0 } }
        func add(_ result: Result<Int, RaftError>) { results.withLock { $0.append(result) } }
    }

    private let done = Result<Int, RaftError>.success(0)
    private let refused = Result<Int, RaftError>.failure(.noLeader)
    private let timedOut = Result<Int, RaftError>.failure(.timeout)

    private func write(bytes: Int = 1, to server: RaftServer<CountingReplica>, _ results: Results) {
        let command = [UInt8](repeating: CountingMachine.overwriting, count: bytes)
        server.propose(command, CommandCompletion<CountingReplica> { results.add($0.map { _ in 0 }) })
    }

    /// Sends a write, a read and an operator's request. Each counts as `done` if a leader has answered it.
    private func askAll(_ server: RaftServer<CountingReplica>) -> Results {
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
        let cluster = try CountingCluster.scripted { $0.waitsForLeader = true }
        let results = cluster.nodes.map { askAll(cluster.server($0)) }
        try cluster.pass(.milliseconds(1200))
        for each in results { #expect(each.all == [done, done, done]) }
        let count = cluster.read(CountingMachine.overwriting, on: cluster.nodes[0])
        try cluster.pass(.milliseconds(5))
        #expect(count.value == .success(3))
    }

    @Test("a server that is cut off holds requests briefly, and then refuses them at once")
    func cutOff() throws {
        let cluster = try CountingCluster.scripted { $0.waitsForLeader = true }
        for _ in 0..<2 {
            let id = try cluster.elect()
            cluster.isolate(id)
            try cluster.pass(.seconds(1))
            let held = askAll(cluster.server(id))
            try cluster.pass(.seconds(1))
            #expect(held.all.isEmpty)
            try cluster.pass(.milliseconds(400))
            #expect(held.all == [refused, refused, refused])
            let later = askAll(cluster.server(id))
            try cluster.settle()
            #expect(later.all == [refused, refused, refused])
            cluster.heal()
            let count = try cluster.read(CountingMachine.overwriting, on: cluster.elect())
            try cluster.pass(.milliseconds(200))
            #expect(count.value == .success(0))
        }
    }

    /// A cluster whose third server follows the leader, but has no link to it.
    private func unlinked(_ links: LateLinks, waits: Bool = true) throws -> CountingCluster {
        let cluster = try CountingCluster.scripted(options: { $0.waitsForLeader = waits }, wrapping: links.wrap)
        links.change(isUp: true)
        if try cluster.elect() == NodeID(3) {
            cluster.server(NodeID(3)).administrate(.transferLeadership(to: NodeID(1)), AdminCompletion { _ in })
            try cluster.pass(.milliseconds(300))
        }
        links.change(isUp: false)
        try cluster.pass(.milliseconds(400))
        let status = cluster.status(NodeID(3))
        try #require(status.role == .follower && status.leader != nil)
        return cluster
    }

    @Test("requests wait for the link to the leader, and are sent once when it is up")
    func lateLink() throws {
        let links = LateLinks()
        let cluster = try unlinked(links)
        let results = askAll(cluster.server(NodeID(3)))
        try cluster.pass(.milliseconds(150))
        #expect(results.all.isEmpty)
        links.change(isUp: true)
        try cluster.settle()
        #expect(results.all.count >= 2)
        try cluster.pass(.milliseconds(200))
        #expect(results.all == [done, done, done])

        // The link of a peer that was removed and added again ends after the new one is up.
        for isUp in [true, false] { links.change(isUp: isUp) }
        try cluster.pass(.milliseconds(400))
        let count = cluster.read(CountingMachine.overwriting, on: NodeID(3))
        try cluster.pass(.milliseconds(5))
        #expect(count.value == .success(1))
    }

    @Test("without a link to the leader, requests fail early and have no effect", arguments: [true, false])
    func noLink(waits: Bool) throws {
        let links = LateLinks()
        let cluster = try unlinked(links, waits: waits)
        let results = askAll(cluster.server(NodeID(3)))
        cluster.server(NodeID(3)).reportProgress(ProgressCompletion { results.add($0.map { _ in 0 }) })
        try cluster.pass(.milliseconds(waits ? 1400 : 5))
        #expect(results.all == [refused, refused, refused, refused])
        links.change(isUp: true)
        try cluster.pass(.milliseconds(400))
        let count = cluster.read(CountingMachine.overwriting, on: NodeID(3))
        try cluster.pass(.milliseconds(5))
        #expect(count.value == .success(0))
    }

    @Test("a command whose link breaks after it was sent is not sent again")
    func brokenLink() throws {
        let links = LateLinks()
        let results = Results()
        let forwards = Results()
        let cluster = try unlinked(links)
        cluster.setFilter { message, _, _ in
            guard case .proposal = message else { return true }
            forwards.add(.success(0))
            return false
        }
        write(to: cluster.server(NodeID(3)), results)
        for isUp in [true, false, true] {
            links.change(isUp: isUp)
            try cluster.pass(.milliseconds(200))
        }
        try cluster.pass(.seconds(5))
        #expect(forwards.all.count == 1)
        #expect(results.all == [timedOut])
    }

    @Test("a slow heartbeat does not delay the timeout")
    func slowHeartbeat() throws {
        let cluster = try CountingCluster.scripted {
            $0.setTimes(heartbeat: .seconds(1), electionTimeout: .seconds(3))
            $0.requestTimeout = .milliseconds(1200)
        }
        let leader = try cluster.elect()
        let results = Results()
        cluster.setFilter { _, _, _ in false }
        write(to: cluster.server(leader), results)
        try cluster.pass(.milliseconds(1450))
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
        let cluster = try CountingCluster.scripted { $0.requestTimeout = .milliseconds(200) }
        let leader = try cluster.elect()
        let results = Results()
        let follower = try #require(cluster.nodes.first { $0 != leader })
        let underWay = Mutex<WireMessage?>(nil)
        cluster.setFilter { message, _, _ in
            guard case .proposal = message else { return true }
            underWay.withLock { $0 = message }
            return false
        }
        write(bytes: 5 << 18, to: cluster.server(follower), results)
        try cluster.pass(.seconds(1))
        cluster.setFilter { _, _, _ in true }
        let message = underWay.withLock { $0 }
        cluster.deliver(try #require(message), from: follower, to: leader)
        try cluster.pass(.milliseconds(200))
        #expect(results.all == [done])
    }
}
