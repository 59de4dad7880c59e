package import Conclave

/// Checks that a peer knows the secret, if there is one. Then reads its greeting and frames, and passes them to the
/// owner.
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
        /// Shared by the connections of a listener.
        package var unproven: UnprovenConnections<Message>?
        package var codec = FrameCodec()
        package var limits = ConnectionLimits()
        /// How long the peer may take for its greeting. The two round trips for a secret add `patience`.
        package var handshakeTimeout = Duration.seconds(3)
        /// See `PeerLink.Configuration.patience`.
        package var patience = Duration.seconds(3)

        package init(_ greeting: Greeting) { self.greeting = greeting }
    }

    private enum State {
        /// Waiting for the peer to prove that it knows the secret.
        case proving(SecretExchange, deadline: ActorTimer)
        /// Waiting for the peer's greeting.
        case introducing(deadline: ActorTimer)
        case open(AcceptedPeer, FrameCodec)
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
    private static let keepalivesPerPatience = 8
    /// How long the peer tolerates silence from this side.
    private var patience: Duration
    /// The peer's introduction, once it has arrived.
    private var offered: [UInt8]?
    private var receiver = LinkReceiver()
    private var progress: ProgressNotice

    package init(
        _ configuration: Configuration,
        socket: Socket,
        events: any SocketEvents,
        owner: any PeerConnectionOwner
    ) {
        self.configuration = configuration
        self.socket = socket
        self.events = events
        self.owner = owner
        patience = configuration.patience
        progress = ProgressNotice(patience: configuration.patience)
    }

    package mutating func started(_ context: borrowing Context<Message>) throws {
        let myself = context.myself
        io = try ConnectionIO(socket, limits: configuration.limits, events: events) { myself.send(.socketReady) }
        guard let terms = configuration.terms else {
            state = .introducing(deadline: context.after(configuration.handshakeTimeout, send: .handshakeTimeout))
            return
        }
        var generator = SystemRandomNumberGenerator()
        let deadline = context.after(configuration.handshakeTimeout + patience, send: .handshakeTimeout)
        state = .proving(SecretExchange(.accepting, terms, using: &generator), deadline: deadline)
        configuration.unproven?.add(myself, from: io.remoteAddress)
    }

    package mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .handshakeTimeout:
            switch state {
            case .proving, .introducing: end(.timeout, context)
            case .open, .ended: break
            }
        case .check: check(context)
        case .socketReady:
            let input = io.receive()
            read(context)
            if case .open(_, let codec) = state, codec.hasChecksums { sendKeepalive(codec, context) }
            switch input {
            case .open: break
            case .ended: end(.closed, context)
            case .failed(let error): end(.socket(error), context)
            }
        }
    }

    package mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        configuration.unproven?.remove(context.myself)
        io.close()
    }

    private mutating func sendKeepalive(_ codec: FrameCodec, _ context: borrowing Context<Message>) {
        silentChecks = 0
        let now = context.now.nanoseconds
        guard now >= keepaliveDueAt else { return }
        keepaliveDueAt = now + (patience / Self.keepalivesPerPatience).nanoseconds
        _ = codec.append([], to: &io.outgoing)
        do { try io.flush() } catch { end(.socket(error), context) }
    }

    /// Closes the connection of a peer that was silent for too long. A peer that was cut off makes a new connection and
    /// may never close this one. This side waits longer than the peer does, so that the peer detects the failure first.
    private mutating func check(_ context: borrowing Context<Message>) {
        guard case .open = state else { return }
        guard silentChecks < 3 else { return end(.silent, context) }
        silentChecks += 1
        context.after(patience, send: .check)
    }

    private mutating func read(_ context: borrowing Context<Message>) {
        if case .proving(let exchange, let deadline) = state { readProof(exchange, deadline, context) }
        if case .introducing(let deadline) = state { readGreeting(deadline, context) }
        guard case .open(let peer, let codec) = state else { return }
        if Greeting.begins(io.received.bytes) { return readRefusal(context) }
        let mark: UInt64?
        do { mark = try receiver.read(&io.received, codec, peer.receive) } catch { return end(error, context) }
        let isIncomplete = receiver.hasPieces || !io.received.isEmpty
        if progress.isDue(isTransferring: isIncomplete, at: context.now.nanoseconds) { peer.bytesArrived() }
        guard let mark else { return }
        _ = codec.append(mark: mark, to: &io.outgoing)
        do { try io.flush() } catch { end(.socket(error), context) }
    }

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
            if error != .badMagic { send(configuration.greeting.anonymous.encode(refusal: error), context) }
            end(.refused(error), context)
        }
    }

    private mutating func readGreeting(_ deadline: ActorTimer, _ context: borrowing Context<Message>) {
        let greeting = configuration.greeting
        do throws(LinkRefusal) {
            if io.received.bytes.starts(with: SecretExchange.magic) { throw .secretMissing }
            guard let offered = try greeting.decode(io.received.bytes) else { return }
            io.received.removeFirst(greeting.sizeBytes)
            self.offered = offered.introduction
            guard let version = greeting.commonVersion(with: offered) else { throw .version }
            let peer = try owner.accept(offered.introduction)
            context.cancel(deadline)
            state = .open(peer, configuration.codec.speaking(version))
            send(greeting.encode(), context)
            patience = peer.patience ?? patience
            if version >= .v4 { check(context) } else { try? io.setUserTimeout(configuration.patience) }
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
        state = .ended
        io.close()
        owner.connectionEnded(offered, failure)
        context.stop()
    }
}
