import Conclave

/// Lets the connections of one listener log each kind of line at most once a minute.
final class ListenerLog: Sendable {
    enum Kind { case cancelledWork, sharedLimit }

    private static let intervalNanoseconds: UInt64 = 60_000_000_000

    private let limits = Guarded<[Kind: WarningLimit]>([:])

    func allows(_ kind: Kind, at now: UInt64) -> Bool {
        limits.withLock { $0[kind, default: WarningLimit()].allows(at: now, every: Self.intervalNanoseconds) }
    }
}
