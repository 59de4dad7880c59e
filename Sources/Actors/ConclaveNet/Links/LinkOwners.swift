// What the owner of links decides: who may connect, and what frames mean.
//
// A link has two ends. `PeerLink` connects and sends frames, `PeerConnection` accepts and receives them. Both call
// their owner on their own actor, so its methods must not block.

/// The owner of the sending end.
package protocol PeerLinkOwner: Sendable {
    /// Returns the reason to refuse a peer with this introduction, or nil to accept the peer.
    func refusal(of introduction: [UInt8]) -> LinkRefusal?

    /// Returns what to report if the peer with this introduction refuses the link.
    func interpret(_ refusal: LinkRefusal, by introduction: [UInt8]) -> LinkRefusal

    /// Frames sent from now on arrive at the peer with this introduction.
    func linkUp(_ introduction: [UInt8], isEncrypted: Bool)

    /// Frames sent from now on are dropped, and the last ones may be lost. Called once for each `linkUp`, in order.
    func linkDown(_ failure: LinkFailure, wasEncrypted: Bool)

    /// The link could not be made, or was lost. The next attempt is made after `wait`.
    func linkFailed(_ failure: LinkFailure, retryIn wait: Duration)

    /// Frames were dropped because too many bytes are waiting to be sent.
    /// - Parameter total: the number of frames dropped since the link's actor started.
    func framesDropped(total: Int)

    /// A long transfer makes progress: the peer has read more of it. See `ProgressNotice`.
    func bytesDelivered()
}

extension PeerLinkOwner {
    package func interpret(_ refusal: LinkRefusal, by introduction: [UInt8]) -> LinkRefusal { refusal }
}

/// The owner of the receiving end.
package protocol PeerConnectionOwner: Sendable {
    /// Accepts a peer with this introduction.
    /// - Throws: the reason for refusing it, which is sent to the peer.
    func accept(_ introduction: [UInt8], isEncrypted: Bool) throws(LinkRefusal) -> AcceptedPeer

    /// A connection has ended.
    /// - Parameter introduction: nil if the other side did not introduce itself.
    func connectionEnded(_ introduction: [UInt8]?, _ failure: LinkFailure)
}

/// What to do with an accepted peer.
package struct AcceptedPeer: Sendable {
    /// How long the peer tolerates silence from this side. Nil if it did not say.
    package var peerTimeout: Duration?
    /// Handles a frame, whose bytes are valid only during the call. A decoding error closes the connection.
    package var receive: @Sendable (UnsafeRawBufferPointer) throws -> Void
    /// Called while a frame arrives that takes long. See `ProgressNotice`.
    package var bytesArrived: @Sendable () -> Void = {}
    /// Takes the change in the size of the connection's unfinished frame. False closes the connection.
    package var holdsUnfinished: @Sendable (_ addedBytes: Int, _ ownBytes: Int) -> Bool = { _, _ in true }
    /// Called once, when the connection ends or its actor stops.
    package var closed: @Sendable () -> Void = {}

    package init(peerTimeout: Duration? = nil, receive: @escaping @Sendable (UnsafeRawBufferPointer) throws -> Void) {
        self.peerTimeout = peerTimeout
        self.receive = receive
    }
}
