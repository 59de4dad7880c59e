/// When the cluster acknowledged writes, and which faults explain the gaps. Times count from the start of the run and
/// never decrease.
struct Availability {
    struct Episode: Equatable {
        var kind: TortureKind
        var start: Duration
        /// Nil while the fault is active.
        var end: Duration?
        /// The longest time without a write between the start of the fault and the recovery of all servers.
        var longestGap = Duration.zero
    }

    private(set) var writesPerSecond: [Int] = []
    private(set) var episodes: [Episode] = []
    /// The longest time with neither a write nor an active fault. Includes the time to recover after a fault.
    private(set) var longestGapWithoutFault = Duration.zero
    private(set) var lastWrite = Duration.zero
    /// Whether gaps count for the last episode.
    private var isDisturbed = false

    mutating func writeAcknowledged(at time: Duration) {
        advance(to: time)
        writesPerSecond[writesPerSecond.count - 1] += 1
        lastWrite = time
    }

    mutating func faultBegan(_ kind: TortureKind, at time: Duration) {
        advance(to: time)
        episodes.append(Episode(kind: kind, start: time))
        isDisturbed = true
    }

    mutating func faultEnded(at time: Duration) { episodes[episodes.count - 1].end = time }

    mutating func recovered() { isDisturbed = false }

    /// Counts the gap since the last write.
    mutating func advance(to time: Duration) {
        while writesPerSecond.count <= time.components.seconds { writesPerSecond.append(0) }
        if isDisturbed, let last = episodes.last {
            episodes[episodes.count - 1].longestGap = max(last.longestGap, time - max(lastWrite, last.start))
        }
        guard let faultFreeSince = episodes.isEmpty ? .zero : episodes.last?.end else { return }
        longestGapWithoutFault = max(longestGapWithoutFault, time - max(lastWrite, faultFreeSince))
    }

    func finding(allowedGap: Duration) -> Finding {
        let text = "without a fault, the longest gap between writes was \(longestGapWithoutFault.hundredthsText)"
        guard longestGapWithoutFault <= allowedGap else {
            return Finding(.unavailable, "\(text). On a busy machine, raise --allowed-gap")
        }
        guard writesPerSecond.contains(where: { $0 > 0 }) else {
            return Finding(.undecided, "no write was acknowledged; let the run last longer")
        }
        return Finding(.passed, text)
    }
}

extension Duration {
    /// For example `1.25 s`.
    var hundredthsText: String {
        let hundredths = Int(self / .milliseconds(10))
        return "\(hundredths / 100).\(hundredths / 10 % 10)\(hundredths % 10) s"
    }
}
