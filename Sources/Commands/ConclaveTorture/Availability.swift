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
    /// The episodes for which gaps count. There are several if faults overlap.
    private var disturbed: [Int] = []

    mutating func writeAcknowledged(at time: Duration) {
        advance(to: time)
        writesPerSecond[writesPerSecond.count - 1] += 1
        lastWrite = time
    }

    mutating func faultBegan(_ kind: TortureKind, at time: Duration) {
        advance(to: time)
        disturbed.removeAll { episodes[$0].end != nil }
        disturbed.append(episodes.count)
        episodes.append(Episode(kind: kind, start: time))
    }

    /// Ends all active faults.
    mutating func faultEnded(at time: Duration) {
        for index in episodes.indices where episodes[index].end == nil { episodes[index].end = time }
    }

    mutating func recovered() { disturbed = [] }

    /// Counts the gap since the last write.
    mutating func advance(to time: Duration) {
        while writesPerSecond.count <= time.components.seconds { writesPerSecond.append(0) }
        for index in disturbed {
            let episode = episodes[index]
            episodes[index].longestGap = max(episode.longestGap, time - max(lastWrite, episode.start))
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
