import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct LeaseValueTests {
    private let times = LeaseTimes(lease: 2_000_000_000)

    private func ms(_ milliseconds: UInt64) -> Nanoseconds { milliseconds * 1_000_000 }

    private func membership(_ server: UInt64, epoch: UInt64? = nil, _ phase: MembershipEntry.Phase = .active)
        -> MembershipEntry
    {
        MembershipEntry(
            server: NodeID(server),
            process: 7,
            epoch: epoch ?? server,
            leaseNanoseconds: times.lease,
            phase: phase
        )
    }

    @Test("a lease counts from the start of its query, and an ended epoch never returns", .proves("unique-6"))
    func lease() {
        var lease = Lease(process: 7)
        lease.renew(membership(1), askedAt: ms(100), now: ms(900))
        lease.renew(membership(1), askedAt: ms(50), now: ms(950))
        #expect(lease.epoch(at: ms(2099)) == 1)
        lease.renew(membership(1), askedAt: ms(2000), now: ms(2100))
        #expect(lease.epoch(at: ms(2100)) == nil)
        lease.renew(membership(1, epoch: 5), askedAt: ms(2200), now: ms(2300))
        #expect(lease.epoch(at: ms(2300)) == 5)
        lease.renew(membership(1, epoch: 5, .suspended), askedAt: ms(2400), now: ms(2500))
        lease.renew(membership(1, epoch: 5), askedAt: ms(2350), now: ms(2500))
        #expect(lease.epoch(at: ms(2500)) == nil)
    }

    @Test("another process's membership, a late answer and a surrender give no lease")
    func noLease() {
        var other = Lease(process: 8)
        var late = Lease(process: 7)
        var surrendered = Lease(process: 7)
        surrendered.surrender()
        other.renew(membership(1), askedAt: 0, now: 1)
        late.renew(membership(1), askedAt: 0, now: ms(2000))
        surrendered.renew(membership(1), askedAt: 0, now: 1)
        for lease in [other, late, surrendered] { #expect(lease.deadline == nil) }
    }

    @Test("an eviction waits for the evicted server's own lease plus a tenth", .proves("unique-6"))
    func eviction() {
        let memberships = [membership(1), membership(2, .suspended)]
        var watch = LeaderWatch(id: NodeID(1), times: LeaseTimes(lease: ms(500)))
        #expect(watch.evictions(in: memberships, at: ms(1000)).next == ms(3200))
        #expect(watch.evictions(in: memberships, at: ms(3199)).due.isEmpty)
        #expect(watch.evictions(in: memberships, at: ms(3200)).due == [2])
        var restarted = LeaderWatch(id: NodeID(1), times: times)
        #expect(restarted.evictions(in: memberships, at: ms(9000)).due.isEmpty)
    }

    /// When server 2 is first suspected, if it was last heard at `silentSince` and reports begin at 5 s.
    private func suspicion(_ watch: inout LeaderWatch, silentSince: UInt64) -> UInt64? {
        stride(from: UInt64(5000), to: 8000, by: 100).first { time in
            let silence = [NodeID(2): ms(time - silentSince), NodeID(3): 0]
            return watch.suspects(in: [membership(1), membership(2), membership(3)], silence: silence, at: ms(time))
                == [2]
        }
    }

    @Test("a server is suspended after 1 s of silence that the leader was awake for")
    func suspension() {
        var watch = LeaderWatch(id: NodeID(1), times: times)
        var paused = LeaderWatch(id: NodeID(1), times: times)
        var elected = LeaderWatch(id: NodeID(1), times: times)
        #expect(suspicion(&watch, silentSince: 5000) == 6000)
        _ = paused.suspects(in: [], silence: [:], at: 0)
        #expect(suspicion(&paused, silentSince: 0) == 6000)
        elected.heard(from: NodeID(2), at: ms(4200))
        #expect(suspicion(&elected, silentSince: 5000) == 5400)
    }
}
