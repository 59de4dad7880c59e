import Conclave
import ConclaveNet
import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("What an embedded node logs about its links", .admitted(.realTime))
struct LinkLogTests {
    private let peer = NodeID(2)
    private let linked = NetworkEvent.linked(NodeID(2), hasConflictingTiming: false)
    private let changed = LinkFailure.encryption(.record("bad record mac"))

    private func failed(_ failure: LinkFailure) -> NetworkEvent { .linkFailed(peer, failure, retryIn: .zero) }

    private func levels(of events: [NetworkEvent]) async -> [LogLine.Level] {
        let system = ActorSystem("log", workers: 1)
        let levels = Mutex<[LogLine.Level]>([])
        system.onLog(from: .debug) { line in
            if line.fields["event"] == "raft" { levels.withLock { $0.append(line.level) } }
        }
        let publisher = NodePublisher(NodeID(1), in: system)
        for event in events { publisher.record(event) }
        await system.shutdown()
        return levels.withLock { $0 }
    }

    @Test("a lost link is one warning despite retries, and its return is logged")
    func lostLink() async {
        let logged = await levels(of: [linked, failed(.silent), failed(.timeout), linked])
        #expect(logged == [.debug, .warning, .debug, .info])
    }

    @Test("a wrong secret is an error only on a link that this node has dialled")
    func wrongSecret() async {
        let round = [failed(.refused(.wrongSecret)), .peerConnectionEnded(nil, .refused(.wrongSecret))]
        let logged = await levels(of: round + round)
        #expect(logged == [.error, .warning, .debug, .debug])
    }

    @Test("each kind of TLS failure is a warning once a minute")
    func tlsFailures() async {
        let round = [failed(changed), failed(.encryption(.unanswered)), .peerConnectionEnded(peer, changed)]
        let logged = await levels(of: round + round)
        #expect(logged == [.warning, .warning, .warning, .debug, .debug, .debug])
    }

    @Test("refusals of many strangers hide no TLS failure")
    func strangers() async {
        let refusals = (UInt64(10)..<50).map { NetworkEvent.peerConnectionEnded(NodeID($0), .refused(.unknownNode)) }
        let logged = await levels(of: refusals + [failed(changed), .peerConnectionEnded(peer, changed)])
        #expect(Array(logged.suffix(3)) == [.debug, .warning, .warning])
    }
}
