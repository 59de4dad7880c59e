/// The timing that a server's leases depend on. All servers must honor a lease that one of them grants.
package struct LeaseTiming: Hashable, Sendable {
    package var tickNanoseconds: UInt64
    package var heartbeatNanoseconds: UInt64
    /// The shortest election timeout.
    package var electionNanoseconds: UInt64
    /// How far the speeds of two clocks may differ. 0 means that this server grants no leases.
    package var driftPercent: UInt64

    package init(
        tickNanoseconds: UInt64,
        heartbeatNanoseconds: UInt64,
        electionNanoseconds: UInt64,
        driftPercent: UInt64
    ) {
        self.tickNanoseconds = tickNanoseconds
        self.heartbeatNanoseconds = heartbeatNanoseconds
        self.electionNanoseconds = electionNanoseconds
        self.driftPercent = driftPercent
    }

    /// No leases and unspecified timing.
    package static let none = LeaseTiming(
        tickNanoseconds: 0,
        heartbeatNanoseconds: 0,
        electionNanoseconds: 0,
        driftPercent: 0
    )

    /// How long a peer may be silent: the maximum election timeout, clamped to 20 ms...1 h. Nil if unspecified.
    package var linkTimeout: Duration? {
        guard electionNanoseconds > 0 else { return nil }
        return Duration.nanoseconds(Int64(min(max(electionNanoseconds, 10_000_000), 1_800_000_000_000))) * 2
    }

    /// Whether either server could time out between the other's heartbeats and start a needless election. False if
    /// either timing is unspecified.
    package func conflicts(with other: LeaseTiming) -> Bool {
        guard electionNanoseconds > 0, other.electionNanoseconds > 0 else { return false }
        return electionNanoseconds / 2 < other.heartbeatNanoseconds
            || other.electionNanoseconds / 2 < heartbeatNanoseconds
    }

    /// Timing may differ within a cluster only if neither server grants leases.
    package func agrees(with other: LeaseTiming) -> Bool {
        driftPercent == 0 && other.driftPercent == 0 || self == other
    }
}
