import ConclaveNet
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft

@Suite(.admitted(.computing)) struct LinkOutageTests {
    private static let closed = NetworkEvent.linkFailed(NodeID(2), .closed, retryIn: .zero)

    private func stages(_ events: [(second: UInt64, event: NetworkEvent)]) -> [LinkOutages.Stage?] {
        var policy = LinkLogPolicy()
        var outages = LinkOutages()
        let linked = NetworkEvent.linked(NodeID(2), hasConflictingTiming: false)
        _ = policy.entry(for: linked, at: 0)
        return events.map { second, event in
            let now = second * 1_000_000_000
            return outages.stage(of: event, isSelected: policy.entry(for: event, at: now) != nil, at: now)
        }
    }

    @Test("a peer that stays down gets one warning, after five seconds")
    func lasting() {
        #expect(stages([1, 5, 6, 60].map { ($0, Self.closed) }) == [.begins, nil, .lasts, nil])
    }

    @Test("a peer that is soon back gets no warning")
    func restart() {
        let linked = NetworkEvent.linked(NodeID(2), hasConflictingTiming: false)
        #expect(stages([(1, Self.closed), (3, linked), (8, Self.closed)]) == [.begins, nil, nil])
    }
}
