package import Conclave

/// Sets up encryption and checks that a peer knows the secret, if these are configured. Then reads the peer's greeting
/// and frames, and passes them to the owner.
///
/// Anything unexpected closes the connection and is reported to the owner.
package struct PeerConnection: Behavior {
    package enum Message: RoutineMessage, Sendable {
        case socketReady
        case handshakeTimeout
        /// Time to find out whether the peer is alive.
        case check
    }

    package struct Configuration: Sendable {
        package var greeting: Greeting
        /// Nil accepts peers without a secret.
        package var terms: SecretExchange.Terms?
        /// Needs `terms`, unless it is off.
        package var encryption = LinkEncryption.off
        /// Shared by the connections of a listener.
        package var unproven: UnprovenConnections<Message>?
        package var codec = FrameCodec()
        package var limits = ConnectionLimits()
        /// How long the peer may take for its greeting. The two round trips for a secret add `peerTimeout`, and the one
        /// for encryption half of it.
        package var handshakeTimeout = Duration.seconds(3)
        /// See `PeerLink.Configuration.peerTimeout`.
        package var peerTimeout = Duration.seconds(3)

        package init(_ greeting: Greeting) { self.greeting = greeting }
    }

    private enum State {
        /// Encryption is not off, and the first bytes have not yet shown whether the peer uses it.
        case opening(SecretExchange.Terms, deadline: ActorTimer)
        /// The TLS handshake is in progress.
        case securing(TLSSession, SecretExchange.Terms, deadline: ActorTimer)
        /// Waiting for the peer to prove that it knows the secret.
        case proving(SecretExchange, deadline: ActorTimer)
        /// Waiting for the peer's greeting.
        case introducing(deadline: ActorTimer)
        case open(AcceptedPeer)
        /// The connection was refused or has failed, and the owner has been notified.
        case ended
    }

    private let configuration: Configuration
    private let socket: Socket
    private let events: any SocketEvents
    private let owner: any PeerConnectionOwner
    private var io: ConnectionIO!
    private var state = State.ended
    /// From this time on, the peer's next bytes are answered with a keepalive frame. In nanoseconds.
    private var keepaliveDueAt: UInt64 = 0
    /// Checks since the peer sent something.
    private var silentChecks = 0
    /// Twice the peer's keepalive rate, so that each of the peer's keepalive frames is answered.
    private static let keepalivesPerTimeout = 8
    /// How long the peer tolerates silence from this side.
    private var peerTimeout: Duration
    /// The peer's introduction, once it has arrived.
    private var offered: [UInt8]?
    private var receiver = LinkReceiver()
    /// See `AcceptedPeer.holdsUnfinished`. A short frame does not count.
    private var countedBytes = 0
    private static let uncountedBytes = 64 << 10
    private var progress: ProgressNotice

    package init(
        _ configuration: Configuration,
        socket: Socket,
        events: any SocketEvents,
        owner: any PeerConnectionOwner
    ) {
        precondition(configuration.encryption == .off || configuration.terms != nil, "encryption needs a secret")
        self.configuration = configuration
        self.socket = socket
        self.events = events
        self.owner = owner
        peerTimeout = configuration.peerTimeout
        progress = ProgressNotice(peerTimeout: configuration.peerTimeout)
    }

    package mutating func started(_ context: borrowing Context<Message>) throws {
        let myself = context.myself
        io = try ConnectionIO(socket, limits: configuration.limits, events: events) { myself.send(.socketReady) }
        guard let terms = configuration.terms else {
            state = .introducing(deadline: context.after(configuration.handshakeTimeout, send: .handshakeTimeout))
            return
        }
        let mayEncrypt = configuration.encryption != .off
        let time = configuration.handshakeTimeout + (mayEncrypt ? peerTimeout * 3 / 2 : peerTimeout)
        let deadline = context.after(time, send: .handshakeTimeout)
        if mayEncrypt { state = .opening(terms, deadline: deadline) } else { awaitProof(terms, deadline) }
        configuration.unproven?.add(myself, from: io.remoteAddress)
    }

    package mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .handshakeTimeout:
            switch state {
            case .opening, .securing, .proving, .introducing: end(.timeout, context)
            case .open, .ended: break
            }
        case .check: check(context)
        case .socketReady:
            let input = io.receive()
            read(context)
            if case .open = state { sendKeepalive(context) }
            switch input {
            case .open: break
            case .ended: end(.closed, context)
            case .failed(let error): end(.socket(error), context)
            }
        }
    }

    package mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        configuration.unproven?.remove(context.myself)
        releasePeer()
        io.close()
    }

    private mutating func sendKeepalive(_ context: borrowing Context<Message>) {
        silentChecks = 0
        let now = context.now.nanoseconds
        guard now >= keepaliveDueAt else { return }
        keepaliveDueAt = now + (peerTimeout / Self.keepalivesPerTimeout).nanoseconds
        _ = configuration.codec.append([], to: &io.outgoing)
        do { try io.flush() } catch { end(.socket(error), context) }
    }

    /// Closes the connection of a peer that was silent for too long. A peer that was cut off makes a new connection and
    /// may never close this one. This side waits longer than the peer does, so that the peer detects the failure first.
    private mutating func check(_ context: borrowing Context<Message>) {
        guard case .open = state else { return }
        guard silentChecks < 3 else { return end(.silent, context) }
        silentChecks += 1
        context.after(peerTimeout, send: .check)
    }

    private mutating func read(_ context: borrowing Context<Message>) {
        if case .opening(let terms, let deadline) = state { readFirstBytes(terms, deadline, context) }
        if case .securing(let session, let terms, let deadline) = state {
            readHandshake(session, terms, deadline, context)
        }
        if case .proving(let exchange, let deadline) = state { readProof(exchange, deadline, context) }
        if case .introducing(let deadline) = state { readGreeting(deadline, context) }
        guard case .open(let peer) = state else { return }
        let codec = configuration.codec
        if Greeting.begins(io.received.bytes) { return readRefusal(context) }
        let mark: UInt64?
        do { mark = try receiver.read(&io.received, codec, peer.receive) } catch { return end(error, context) }
        guard count(unfinishedBytes: receiver.pieceBytes + io.received.count, of: peer) else {
            return end(.tooManyUnfinishedFrames, context)
        }
        let isIncomplete = receiver.pieceBytes > 0 || io.hasPartialInput
        if progress.isDue(isTransferring: isIncomplete, at: context.now.nanoseconds) { peer.bytesArrived() }
        guard let mark else { return }
        _ = codec.append(mark: mark, to: &io.outgoing)
        do { try io.flush() } catch { end(.socket(error), context) }
    }

    /// Returns false if the connection may not hold that much.
    private mutating func count(unfinishedBytes: Int, of peer: AcceptedPeer) -> Bool {
        let bytes = unfinishedBytes > Self.uncountedBytes ? unfinishedBytes : 0
        let addedBytes = bytes - exchange(&countedBytes, with: bytes)
        return addedBytes == 0 || peer.holdsUnfinished(addedBytes, bytes)
    }

    private mutating func releasePeer() {
        guard case .open(let peer) = state else { return }
        _ = count(unfinishedBytes: 0, of: peer)
        peer.closed()
    }

    private mutating func readFirstBytes(
        _ terms: SecretExchange.Terms,
        _ deadline: ActorTimer,
        _ context: borrowing Context<Message>
    ) {
        guard let first = io.received.bytes.first else { return }
        if TLSSession.canBegin(with: first) {
            do { state = .securing(try TLSSession(.accepting, terms), terms, deadline: deadline) } catch {
                end(.encryption(error), context)
            }
        } else if configuration.encryption != .required {
            awaitProof(terms, deadline)
        } else if Greeting.begins(io.received.bytes) {
            // Fewer bytes may come from a program that only probes the port.
            if io.received.count >= Greeting.headerSizeBytes { refuseStranger(.encryptionMissing, context) }
        } else if !SecretExchange.magic.starts(with: io.received.bytes) {
            refuseStranger(.badMagic, context)
        }
    }

    private mutating func readHandshake(
        _ session: TLSSession,
        _ terms: SecretExchange.Terms,
        _ deadline: ActorTimer,
        _ context: borrowing Context<Message>
    ) {
        try? session.shakeHands(&io.received)
        if let failure = session.failure {
            // An alert could not say which of the secret and the recipient is wrong.
            if let refusal = session.refusal { return refuseStranger(refusal, context) }
            _ = io.outgoing.append(session.takeOutput())
            // If this fails, the peer has closed the connection and needs no alert.
            try? io.flush()
            return end(.encryption(failure), context)
        }
        _ = io.outgoing.append(session.takeOutput())
        do {
            if session.isEstablished {
                try io.encrypt(with: session)
                awaitProof(terms, deadline)
            }
            try io.flush()
        } catch {
            end(.socket(error), context)
        }
    }

    private mutating func awaitProof(_ terms: SecretExchange.Terms, _ deadline: ActorTimer) {
        state = .proving(SecretExchange(.accepting, terms) { .random(in: .min ... .max) }, deadline: deadline)
    }

    /// Refuses a peer that has not authenticated. A program that speaks another protocol gets no answer.
    private mutating func refuseStranger(_ refusal: LinkRefusal, _ context: borrowing Context<Message>) {
        if refusal != .badMagic { send(configuration.greeting.anonymous.encode(refusal: refusal), context) }
        end(.refused(refusal), context)
    }

    /// Whether the peer begins a TLS handshake, although encryption is off.
    private var offersTLSInVain: Bool { configuration.encryption == .off && TLSSession.isHello(io.received.bytes) }

    private mutating func readProof(
        _ exchange: SecretExchange,
        _ deadline: ActorTimer,
        _ context: borrowing Context<Message>
    ) {
        var exchange = exchange
        do throws(LinkRefusal) {
            let answer = try exchange.receive(&io.received)
            state = exchange.isProven ? .introducing(deadline: deadline) : .proving(exchange, deadline: deadline)
            if exchange.isProven { configuration.unproven?.remove(context.myself) }
            if !answer.isEmpty { send(answer, context) }
        } catch {
            refuseStranger(offersTLSInVain ? .encryptionMissing : error, context)
        }
    }

    private mutating func readGreeting(_ deadline: ActorTimer, _ context: borrowing Context<Message>) {
        let greeting = configuration.greeting
        if offersTLSInVain { return refuseStranger(.encryptionMissing, context) }
        do throws(LinkRefusal) {
            if io.received.bytes.starts(with: SecretExchange.magic) { throw .secretMissing }
            guard let offered = try greeting.decode(io.received.bytes) else { return }
            io.received.removeFirst(greeting.sizeBytes)
            self.offered = offered.introduction
            let peer = try owner.accept(offered.introduction, isEncrypted: io.isEncrypted)
            context.cancel(deadline)
            state = .open(peer)
            send(greeting.encode(), context)
            peerTimeout = peer.peerTimeout ?? peerTimeout
            check(context)
        } catch {
            // A program that does not speak this protocol would not understand the refusal.
            if error != .badMagic { send(greeting.encode(refusal: error), context) }
            end(.refused(error), context)
        }
    }

    /// Reads the reason why the peer refused this side's greeting.
    private mutating func readRefusal(_ context: borrowing Context<Message>) {
        do throws(LinkRefusal) {
            guard let refusal = try configuration.greeting.decode(io.received.bytes) else { return }
            end(.refusedByPeer(refusal.refusal ?? .other), context)
        } catch {
            end(.refused(error), context)
        }
    }

    private mutating func send(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        _ = io.outgoing.append(bytes)
        do { try io.flush() } catch { end(.socket(error), context) }
    }

    private mutating func end(_ failure: LinkFailure, _ context: borrowing Context<Message>) {
        if case .ended = state { return }
        releasePeer()
        state = .ended
        io.close()
        owner.connectionEnded(offered, io.encryptionFailure.map(LinkFailure.encryption) ?? failure)
        context.stop()
    }
}
