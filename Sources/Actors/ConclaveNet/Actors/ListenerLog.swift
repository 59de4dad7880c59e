import Conclave

/// What a connection can lose at its end. The raw value is the event of the log line.
enum ConnectionLoss: String, CaseIterable {
    case outputDropped, outputUnacknowledged, inputDropped, resultsDropped, frameTooLong, frameTruncated

    func text(_ count: Int) -> String {
        switch self {
        case .outputDropped: "\(count) undelivered bytes"
        case .outputUnacknowledged: "\(count) unacknowledged bytes"
        case .inputDropped: "\(count) bytes of input that no hook has received"
        case .resultsDropped: "\(count) unfinished calls of ask or run"
        case .frameTooLong: "\(count) frames above the limitBytes of the framing"
        case .frameTruncated: "\(count) bytes of a frame whose end never arrived"
        }
    }
}

/// Lets the connections of one listener give each kind of warning at most once a minute.
final class ListenerLog: Sendable {
    /// The losses of one kind that no warning has counted yet.
    struct Omitted {
        var connections = 0
        var count = 0
    }

    private static let intervalNanoseconds: UInt64 = 60_000_000_000

    private let sharedLimit = Guarded(WarningLimit())
    private let losses = Guarded<[ConnectionLoss: (limit: WarningLimit, omitted: Omitted)]>([:])

    func allowsSharedLimit(at now: UInt64) -> Bool {
        sharedLimit.withLock { $0.allows(at: now, every: Self.intervalNanoseconds) }
    }

    /// Returns the earlier losses that this warning must include, or nil if it is omitted itself.
    func record(_ loss: ConnectionLoss, count: Int, at now: UInt64) -> Omitted? {
        losses.withLock { losses in
            var entry = losses[loss] ?? (WarningLimit(), Omitted())
            defer { losses[loss] = entry }
            if entry.limit.allows(at: now, every: Self.intervalNanoseconds) {
                return exchange(&entry.omitted, with: Omitted())
            }
            entry.omitted.connections += 1
            entry.omitted.count += count
            return nil
        }
    }

    func takeOmitted() -> [(ConnectionLoss, Omitted)] {
        let all = losses.withLock { exchange(&$0, with: [:]) }
        return ConnectionLoss.allCases.map { ($0, all[$0]?.omitted ?? Omitted()) }.filter { $1.connections > 0 }
    }
}
