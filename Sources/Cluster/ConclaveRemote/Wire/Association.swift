import Conclave

/// Decides which frames of a peer count, and when this side may send. A pure value, with times in nanoseconds.
///
/// A link loses frames, reconnects by itself, and may outlive its successor. So each frame names both endpoints and has
/// a sequence number. An endpoint is used for one association only, and nothing is sent twice. What a side accepts is
/// therefore a prefix of what the other side has sent in that association.
///
///     offering ── a frame names our endpoint ──▶ established
///        ▲                                            │
///        └──── end: a gap, silence, a lost link, ◀────┘
///              a newer endpoint of the peer
struct Association {
    enum Action: Hashable {
        case ignore
        /// Read the frame's records.
        case accept
        /// An association begins. Then read the frame's records.
        case begin(process: UInt64, messageLimitBytes: Int)
        case end(AssociationEnd)
    }

    private struct Counts {
        var framesSent: UInt64 = 0
        var framesReceived: UInt64 = 0
        /// Invariant: `bytesConfirmed <= bytesSent`.
        var bytesSent: UInt64 = 0
        var bytesConfirmed: UInt64 = 0
        /// Invariant: `bytesReported <= bytesReceived`.
        var bytesReceived: UInt64 = 0
        var bytesReported: UInt64 = 0
    }

    private let options: RemoteOptions
    private var own: Endpoint
    /// While offering, the endpoint that was last heard from.
    private var peer = Endpoint.unknown
    private var counts = Counts()
    private var lastHeard: UInt64 = 0
    private var lastTick: UInt64 = 0
    private(set) var isEstablished = false
    /// A frame must be sent even without records: a hello, a heartbeat or new credit.
    private(set) var isFrameDue = true

    init(_ own: Endpoint, _ options: RemoteOptions) {
        self.own = own
        self.options = options
    }

    /// Whether two of the peer's heartbeats are missing.
    var isSilent: Bool { lastTick >= lastHeard + 2 * options.heartbeat.nanoseconds }

    var unconfirmedBytes: Int { Int(counts.bytesSent - counts.bytesConfirmed) }

    /// Whether the next frame may have records.
    var hasCredit: Bool { isEstablished && unconfirmedBytes < WireLimit.windowBytes }

    /// The header of the next frame, which the caller must send.
    mutating func stamp(recordBytes: Int) -> FrameHeader {
        isFrameDue = false
        let limit = options.messageLimitBytes
        var header = FrameHeader(isHello: !isEstablished, sender: own, receiver: peer, messageLimitBytes: limit)
        guard isEstablished else { return header }
        header.sequence = counts.framesSent
        header.consumedBytes = counts.bytesReceived
        counts.framesSent += 1
        counts.bytesSent += UInt64(recordBytes)
        counts.bytesReported = counts.bytesReceived
        return header
    }

    mutating func receive(_ header: FrameHeader, recordBytes: Int, at now: UInt64) -> Action {
        guard isEstablished else { return receiveOffer(header, recordBytes, now) }
        guard header.sender == peer else {
            if header.sender.process == peer.process, header.sender.epoch < peer.epoch { return .ignore }
            end()
            peer = header.sender
            return .end(.endedByPeer)
        }
        guard header.receiver == own, !header.isHello else { return .ignore }
        guard let failure = count(header, recordBytes, now) else { return .accept }
        end()
        return .end(failure)
    }

    private mutating func receiveOffer(_ header: FrameHeader, _ recordBytes: Int, _ now: UInt64) -> Action {
        peer = header.sender
        isFrameDue = true
        guard header.receiver == own else { return .ignore }
        lastHeard = now
        if !header.isHello, count(header, recordBytes, now) != nil {
            // The peer's first frame was lost. Our new endpoint ends the association there.
            end()
            return .ignore
        }
        isEstablished = true
        return .begin(
            process: peer.process,
            messageLimitBytes: min(header.messageLimitBytes, options.messageLimitBytes)
        )
    }

    private mutating func count(_ header: FrameHeader, _ recordBytes: Int, _ now: UInt64) -> AssociationEnd? {
        guard header.sequence == counts.framesReceived else { return .gap }
        guard header.consumedBytes <= counts.bytesSent else {
            return .malformed("it confirms bytes that were not sent")
        }
        lastHeard = now
        counts.framesReceived += 1
        counts.bytesConfirmed = header.consumedBytes
        counts.bytesReceived += UInt64(recordBytes)
        if counts.bytesReceived - counts.bytesReported >= WireLimit.windowBytes / 4 { isFrameDue = true }
        return nil
    }

    /// Part of a frame has arrived on a thin link.
    mutating func recordProgress(at now: UInt64) { lastHeard = now }

    /// Call this once for each heartbeat. Returns `silent` if that ends the association.
    mutating func tick(at now: UInt64) -> AssociationEnd? {
        isFrameDue = true
        lastTick = now
        guard isEstablished, now - lastHeard >= options.peerTimeout.nanoseconds else { return nil }
        end()
        return .silent
    }

    /// Makes a frame due before the next heartbeat, because the peer may have become reachable.
    mutating func offerAgain() { isFrameDue = true }

    /// Ends the association, and offers a new one.
    mutating func end() {
        own.epoch += 1
        peer = .unknown
        counts = Counts()
        isEstablished = false
        isFrameDue = true
    }
}
