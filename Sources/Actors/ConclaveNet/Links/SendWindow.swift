import Conclave

/// Limits the bytes that a link has in transit to what it carries in a round trip and a short time more. A pure value.
///
/// Nothing overtakes bytes in the kernel's buffers or in a router's queue, and both can hold seconds of a thin link. So
/// the sender puts marks between its bytes, and the receiver echoes them. The window is `minimumBytes` plus the bytes
/// that were confirmed recently. On a fast link it doubles with each round trip.
///
/// All times are in nanoseconds.
struct SendWindow {
    static let minimumBytes = 16 << 10
    static let maximumBytes = 16 << 20
    /// How often a link that waits for a small window measures its round trip, which may have grown.
    private static let measuringInterval: UInt64 = 2_000_000_000

    private struct Mark {
        let position: UInt64
        let sentAt: UInt64
        /// No queue of this link delays the mark, so its echo shows the round trip.
        let measures: Bool
    }

    /// How long bytes may wait in queues on the way.
    private let queueTime: UInt64
    private let longestRoundTrip: UInt64
    /// The shortest round trip of a mark since `measuredAt`.
    private var roundTrip: UInt64
    private var measuredAt: UInt64 = 0
    /// Nothing is sent until all marks are confirmed. The next mark then measures the round trip.
    private var isDraining = false
    /// Bytes since the connection opened. Invariant: `confirmed <= marked <= sent`.
    private var sent: UInt64 = 0
    private var marked: UInt64 = 0
    private var confirmed: UInt64 = 0
    /// The marks without an echo, oldest first.
    private var marks: [Mark] = []
    /// Confirmed bytes, which count less as they age, and when that was last computed.
    private var credit: (bytes: Double, at: UInt64) = (0, 0)

    /// - Parameter peerTimeout: see `PeerLink.Configuration.peerTimeout`.
    init(peerTimeout: Duration) {
        queueTime = max(1, (peerTimeout / 24).nanoseconds)
        longestRoundTrip = (peerTimeout / 2).nanoseconds
        roundTrip = longestRoundTrip
    }

    var awaitsEcho: Bool { !marks.isEmpty }

    /// How many of `bytes` to send at once: all if they fit, none if the window is full, and otherwise up to a quarter
    /// of the window.
    func allowance(for bytes: Int, at now: UInt64) -> Int {
        let size = sizeBytes(at: now)
        let available = isDraining ? 0 : size - Int(sent - confirmed)
        return bytes <= available ? bytes : available > 0 ? min(bytes, size / 4) : 0
    }

    mutating func add(bytes: Int) { sent += UInt64(bytes) }

    /// The position of a mark that must be sent now. A full window always has a mark in transit afterwards.
    mutating func takeDueMark(at now: UInt64) -> UInt64? {
        guard isDraining ? marks.isEmpty : sent - marked >= sizeBytes(at: now) / 4 else { return nil }
        marks.append(Mark(position: sent, sentAt: now, measures: isDraining))
        if isDraining {
            isDraining = false
            measuredAt = now
        }
        marked = sent
        return sent
    }

    /// The receiver has read everything up to a mark. Returns false if no such mark is in transit.
    /// - Parameter hasBacklog: whether bytes wait for space in the window.
    mutating func confirm(_ position: UInt64, hasBacklog: Bool, at now: UInt64) -> Bool {
        guard let place = marks.firstIndex(where: { $0.position == position }) else { return false }
        if marks[0].measures { roundTrip = longestRoundTrip }
        // A large window is not measured again. It would mistake the queues of other links for a longer round trip.
        let isSmall = credit(at: now) < Double(2 * Self.minimumBytes)
        if hasBacklog, isSmall, now - measuredAt > Self.measuringInterval { isDraining = true }
        roundTrip = min(roundTrip, now - marks[place].sentAt)
        marks.removeFirst(place + 1)
        credit = (min(credit(at: now) + Double(position - confirmed), Double(Self.maximumBytes)), now)
        confirmed = position
        return true
    }

    private func sizeBytes(at now: UInt64) -> Int { Self.minimumBytes + Int(credit(at: now)) }

    /// At a steady rate, this settles near the bytes of one `horizon`.
    private func credit(at now: UInt64) -> Double {
        let horizon = Double(roundTrip + queueTime)
        return credit.bytes * horizon / (horizon + Double(now - credit.at))
    }
}
