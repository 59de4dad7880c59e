import ConclaveNet
import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCommand
@testable import ConclaveStoreNode

@Suite("What a server says about its links", .admitted(.realTime))
struct LinkLinesTests {
    private let peer = NodeID(2)

    /// The log lines for events at intervals of 100 ms.
    private func lines(_ events: [NetworkEvent]) -> [String] {
        var news = LinkLines(of: NodeID(1))
        var now = Duration.seconds(5)
        return events.compactMap { event in
            now += .milliseconds(100)
            return news.line(for: event, at: now)
        }
    }

    private func linked(_ hasConflict: Bool = false) -> NetworkEvent {
        .linked(peer, hasConflictingTiming: hasConflict)
    }

    private func failed(_ failure: LinkFailure, times: Int = 1) -> [NetworkEvent] {
        Array(repeating: .linkFailed(peer, failure, retryIn: .milliseconds(20)), count: times)
    }

    @Test("a lost link and its return are each logged once, despite retries")
    func lostLink() {
        let told = lines([linked()] + failed(.silent) + failed(.timeout, times: 50) + [linked(), linked()])
        #expect(
            told == [
                "server 1 has lost its link to server 2 and tries again: no answer on an open connection",
                "server 1 is linked to server 2 again",
            ]
        )
    }

    @Test("the loss of an unstable link is logged once in ten seconds")
    func unrest() {
        let flapping = Array(repeating: [linked()] + failed(.closed), count: 49).flatMap { $0 }
        #expect(lines(flapping).count == 2)
        let told = lines(flapping + failed(.closed, times: 20))
        #expect(told.count == 3 && told[2].hasPrefix("server 1 cannot reach server 2"))
    }

    @Test("a server that starts slightly later is not reported, a missing one is")
    func missingServer() {
        #expect(lines(failed(.timeout, times: 5) + [linked()]) == [])
        let told = lines(failed(.timeout, times: 50))
        #expect(told.count == 1 && told[0].hasPrefix("server 1 cannot reach server 2 and tries again"))
    }

    @Test("each side logs a refusal once", arguments: [Handshake.Refusal.wrongCluster, .version])
    func refusals(refusal: Handshake.Refusal) {
        let remedy = ". To join a restored or recovered cluster, a server needs --cluster-id or JOIN-ID"
        let text = "\(refusal)" + (refusal == .wrongCluster ? remedy : "")
        #expect(lines(failed(.refusedByPeer(refusal), times: 50)) == ["server 2 refuses server 1: \(text)"])
        let ended = NetworkEvent.peerConnectionEnded(peer, .refused(refusal))
        #expect(lines(Array(repeating: ended, count: 50)) == ["server 1 refuses server 2: \(text)"])
    }

    @Test("invalid frames are logged once a minute for each sender")
    func badFrames() {
        let ended = NetworkEvent.peerConnectionEnded(peer, .badFrame(.damaged))
        let told = lines(Array(repeating: ended, count: 700))
        #expect(told.count == 2 && told[0].hasPrefix("server 1 closed a connection of server 2: a frame was damaged"))
    }

    @Test("a program that connects under many ids cannot fill the log", arguments: [LinkRefusal.unknownNode, .timing])
    func manyIDs(refusal: LinkRefusal) {
        func connections(_ ids: Range<UInt64>) -> [NetworkEvent] {
            ids.map { .peerConnectionEnded(NodeID($0), $0 % 2 == 0 ? .refused(refusal) : .refusedByPeer(refusal)) }
        }
        // 50 seconds, then three minutes.
        #expect(lines(connections(10..<510)).count == LinkLogPolicy.subjectLimit)
        #expect(lines(connections(10..<1810)).count == 3 * LinkLogPolicy.subjectLimit)
    }

    @Test("a server that is refused because of its data directory is told how to replace it")
    func incarnation() {
        let told = lines(failed(.refusedByPeer(.incarnation), times: 50))
        #expect(told.count == 1 && told[0].hasPrefix("server 1 is refused by server 2"))
        #expect(
            told[0].contains("'conclave remove 1', start it with --join and an empty directory, 'conclave add 1 …'")
        )
    }

    @Test("times that contradict each other are logged once a minute")
    func conflictingTimes() {
        let told = lines(Array(repeating: linked(true), count: 500))
        #expect(told.count == 1 && told[0].contains("--election-timeout"))
    }
}
