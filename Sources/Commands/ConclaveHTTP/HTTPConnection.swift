package import Conclave
package import ConclaveNet

/// What a server does with its requests.
package protocol HTTPService: Sendable {
    /// Called on the connection's actor, which is `client`. Must not block.
    func answer(_ request: HTTPRequest, isFromLoopback: Bool, to client: HTTPConnection.Client) throws(HTTPRefusal)
        -> HTTPConnection.Answer

    /// How large the body of a request with this head may be. It must refuse a stranger who would get more memory.
    func bodyLimit(for head: HTTPRequest, isFromLoopback: Bool) throws(HTTPRefusal) -> Int
}

extension HTTPService {
    package func bodyLimit(for head: HTTPRequest, isFromLoopback: Bool) -> Int { HTTPParser.maximumBodyBytes }
}

/// Serves one request.
///
/// On Linux, the kernel takes only `sendQueueBytes` of unsent output. When the request times out or the server stops,
/// the kernel gets the rest of the response: up to 4 MiB, and `closedQueuesBytes` in six minutes for all clients of the
/// port. If the rest does not fit at a timeout, the connection stays open while the client keeps reading.
package struct HTTPConnection: ConnectionBehavior {
    package typealias Client = ActorRef<Message>

    package enum Message: Sendable {
        case respond(HTTPResponse)
        /// A part of a stream. The first one has the response's head.
        case frame([UInt8])
        case timedOut
        case displaced
        case keepAlive
    }

    package enum Answer {
        case now(HTTPResponse)
        /// Another actor sends `respond`.
        case later
        /// Like `later`, without the time limit of a connection. The other actor must have a limit of its own.
        case muchLater
        /// Runs in a task, which is cancelled if the connection ends.
        case task(@Sendable () async -> HTTPResponse)
        /// Another actor sends frames, or `respond`.
        case stream
        /// A stream without content. `onEnd` is called once when the connection ends, and must not block.
        case held(onEnd: @Sendable () -> Void)
    }

    /// The limit for probes and for connections without an accepted request.
    package static let maximumStrangers = 16
    /// Further connections are closed at once.
    package static let maximumConnections = 48
    /// The time limit for reading a request and sending its response. A stream has no limit.
    private static let requestTimeout = Duration.seconds(10)
    /// A proxy closes a held connection that stays silent.
    private static let keepAliveInterval = Duration.seconds(10)
    /// The unsent output that the kernel takes for an open connection.
    private static let sendQueueBytes = 128 << 10
    /// What it takes beyond that for all closed connections of a listener.
    private static let closedQueuesBytes = 16 << 20

    package let connection: Connection
    private let service: any HTTPService
    private let unproven: UnprovenConnections<Message>
    private let sendQueues: SendQueueBudget
    private var parser = HTTPParser()
    /// False once the request is complete or refused.
    private var isReading = true
    private var isProven = false
    private var hasTimeLimit = true
    /// Whether the request is accepted, and one response will follow.
    private var getsResponse = false
    /// The unsent part of the response at the last check. Nil before the response, and once the kernel may take it.
    private var responseBytesLeft: Int?
    private var onEnd: (@Sendable () -> Void)?

    /// The actor that accepts the connections.
    /// - Parameters:
    ///   - outputLimitBytes: a stream ends if this much of it is unsent.
    ///   - events: if nil, those of the system.
    package static func listener(
        on socket: Socket,
        outputLimitBytes: Int,
        service: any HTTPService,
        events: (any SocketEvents)? = nil
    ) -> Listener<Self> {
        let unproven = UnprovenConnections(limit: maximumStrangers, dismissal: Message.displaced)
        let sendQueues = SendQueueBudget(limitBytes: closedQueuesBytes)
        return Listener(on: socket, maximumConnections, outputLimitBytes, events: events, { _ in }) {
            Self($0, service: service, unproven: unproven, sendQueues: sendQueues)
        }
    }

    private init(
        _ connection: Connection,
        service: any HTTPService,
        unproven: UnprovenConnections<Message>,
        sendQueues: SendQueueBudget
    ) {
        self.connection = connection
        self.service = service
        self.unproven = unproven
        self.sendQueues = sendQueues
    }

    package mutating func started(_ context: borrowing Context<Message>) throws {
        try connection.socket?.limitUnsentBytes(to: Self.sendQueueBytes)
        connection.dropOutputAtStop()
        context.after(Self.requestTimeout, send: .timedOut)
        unproven.add(context.myself, from: connection.remoteAddress)
    }

    package mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        unproven.remove(context.myself)
        _ = leaveResponseToKernel(context)
        onEnd?()
    }

    package mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        guard isReading else { return }
        do throws(HTTPRefusal) {
            let isFromLoopback = connection.remoteAddress?.isLoopback ?? false
            var hasLargeBody = false
            let request = try parser.append(bytes) { [service] (head) throws(HTTPRefusal) in
                hasLargeBody = true
                return try service.bodyLimit(for: head, isFromLoopback: isFromLoopback)
            }
            // The service has accepted the head, so strangers must not displace the upload.
            if hasLargeBody {
                isProven = true
                unproven.remove(context.myself)
            }
            guard let request else {
                if parser.takeExpectation() { send(Array("HTTP/1.1 100 Continue\r\n\r\n".utf8), context) }
                return
            }
            let answer = try service.answer(request, isFromLoopback: isFromLoopback, to: context.myself)
            // Any client can send a probe, so a probe stays under the limit for strangers.
            isProven = !request.isProbe
            if isProven { unproven.remove(context.myself) }
            getsResponse = true
            switch answer {
            case .now(let response): respond(response, context)
            case .task(let work): context.run(work) { .respond((try? $0.get()) ?? .notReady) }
            case .later: break
            case .muchLater: hasTimeLimit = false
            case .stream:
                hasTimeLimit = false
                getsResponse = false
            case .held(let onEnd):
                self.onEnd = onEnd
                hasTimeLimit = false
                getsResponse = false
                send(HTTPResponse.eventStream.dated.head, context)
                context.after(Self.keepAliveInterval, send: .keepAlive)
            }
        } catch {
            respond(error.response, context)
        }
        isReading = false
    }

    package mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) {
        // A client that has half-closed the connection can still read the response.
        if failure != nil || !getsResponse { context.stop() }
    }

    package mutating func outputFailed(_ failure: SocketError, _ context: borrowing Context<Message>) { context.stop() }

    package mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .respond(let response): respond(response, context)
        case .frame(let bytes): send(bytes, context)
        case .keepAlive:
            send([UInt8(ascii: "\n")], context)
            context.after(Self.keepAliveInterval, send: .keepAlive)
        case .displaced: if !isProven { context.stop() }
        case .timedOut: if hasTimeLimit { timeOut(context) }
        }
    }

    /// Closes the connection, unless that would lose the rest of a response that the client is still reading.
    private mutating func timeOut(_ context: borrowing Context<Message>) {
        if leaveResponseToKernel(context) { return context.stop() }
        guard let before = responseBytesLeft, connection.unsentBytes < before else { return context.stop() }
        responseBytesLeft = connection.unsentBytes
        context.after(Self.requestTimeout, send: .timedOut)
    }

    /// Lets the kernel take the rest of the response when the connection closes. Returns false if it may not.
    private mutating func leaveResponseToKernel(_ context: borrowing Context<Message>) -> Bool {
        let bytes = connection.unsentBytes
        guard responseBytesLeft != nil, bytes <= SendQueueBudget.longestQueueBytes else { return false }
        let now = context.now.nanoseconds
        guard bytes > 0, let socket = connection.socket, socket.remoteAddress != nil else { return false }
        guard sendQueues.take(bytes, now: now) else { return false }
        sendQueues.release(bytes, ofSocketClosedAt: now)
        do { try socket.limitUnsentBytes(to: .max) } catch { return false }
        responseBytesLeft = nil
        return true
    }

    private mutating func respond(_ response: HTTPResponse, _ context: borrowing Context<Message>) {
        let response = response.dated
        send(parser.isHead ? response.head : response.bytes, context)
        responseBytesLeft = connection.unsentBytes
        connection.finish()
    }

    /// Disconnects a client that does not read.
    private func send(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        do { try connection.send(bytes) } catch { context.stop() }
    }
}
