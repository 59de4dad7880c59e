import Conclave
import RaftCore

/// Sends and receives the frames of one peer.
///
/// One actor delivers the peer's messages and ends its sessions. So no message follows a `noConnection`, and no message
/// of an earlier association follows one of a later association.
struct PeerBehavior: Behavior {
    enum Message: RoutineMessage, Sendable {
        case frame(FrameHeader, [UInt8])
        /// The session has something to send. Each batch ends with sending.
        case flush
        case tick
        case linkUp
        case progress
        case end(AssociationEnd)
        case wantChanged
        case unpacked(IncomingMessage, stream: UInt64)
    }

    private let peer: Peer
    private let transport: any RemoteTransport
    private var association: Association
    /// Not nil while the association is established.
    private var session: Session?
    private var pieces = Reassembly()
    /// Nil while the server is no peer.
    private var heartbeat: ActorTimer?
    private var records: [UInt8] = []
    private var messagesReceived = 0

    private var options: RemoteOptions { peer.directory.options }

    init(_ peer: Peer, _ transport: any RemoteTransport) {
        self.peer = peer
        self.transport = transport
        association = Association(.unknown, peer.directory.options)
    }

    mutating func started(_ context: borrowing Context<Message>) {
        association = Association(peer.start(context.myself), options)
        // Lets the ready actors send first, so that their messages share a frame.
        context.runAfterReadyActors()
        context.myself.send(.wantChanged)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .frame(let header, let records):
            peer.recordFrame(recordBytes: records.count)
            if heartbeat != nil { receive(header, records, context) }
        case .flush: break
        case .tick:
            if let reason = association.tick(at: context.now.nanoseconds) { endSession(reason) }
            session?.sweep()
            session?.releaseUnusedProxies()
        case .linkUp: association.offerAgain()
        case .progress: association.recordProgress(at: context.now.nanoseconds)
        case .end(let reason): end(reason)
        case .wantChanged where peer.isWanted:
            if heartbeat == nil { heartbeat = context.every(options.heartbeat) { .tick } }
            association.offerAgain()
        case .wantChanged:
            leave()
            if let timer = heartbeat.take() { context.cancel(timer) }
        case .unpacked(let incoming, let stream):
            guard let session, incoming.session === session else { return }
            if incoming.isMessage { messagesReceived += 1 }
            incoming.finish()
            pieces.close(stream)
            session.post(.receipt(stream: stream), .none)
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        if session?.isOverloaded == true { end(.overloaded) }
        flush()
        session?.serveWaiters()
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { leave() }

    // MARK: Beginning and ending

    private mutating func begin(_ process: UInt64, _ limit: Int, _ context: borrowing Context<Message>) {
        let session = Session(peer, process: process, messageLimitBytes: limit, actor: context.myself)
        self.session = session
        peer.begin(session)
    }

    private mutating func end(_ reason: AssociationEnd) {
        guard association.isEstablished else { return }
        association.end()
        endSession(reason)
    }

    private mutating func endSession(_ reason: AssociationEnd) {
        session = nil
        pieces = Reassembly()
        peer.endSession(reason)
    }

    /// Sends what the credit allows, and then tells the peer that the association is over.
    private mutating func leave() {
        guard association.isEstablished else { return }
        flush()
        end(.stopped)
        flush()
    }

    // MARK: Sending

    private mutating func flush() {
        guard heartbeat != nil else { return }
        var sentBytes = 0
        var hasMore = true
        while hasMore, association.hasCredit, let session {
            records.removeAll(keepingCapacity: true)
            hasMore = session.takeRecords(into: &records)
            if records.isEmpty { break }
            sentBytes += send(records)
        }
        if association.isFrameDue { _ = send([]) }
        let received = messagesReceived
        let partialBytes = pieces.sizeBytes
        messagesReceived = 0
        peer.count { traffic in
            traffic.bytesSent += sentBytes
            traffic.unconfirmedBytes = association.unconfirmedBytes
            traffic.isSilent = association.isSilent
            traffic.messagesReceived += received
            traffic.partialBytes = partialBytes
        }
    }

    private mutating func send(_ records: [UInt8]) -> Int {
        var frame: [UInt8] = []
        frame.reserveCapacity(FrameHeader.maximumSizeBytes + records.count)
        association.stamp(recordBytes: records.count).write(to: &frame)
        frame.append(contentsOf: records)
        transport.send(frame, to: peer.id)
        return records.count
    }

    // MARK: Receiving

    private mutating func receive(_ header: FrameHeader, _ records: [UInt8], _ context: borrowing Context<Message>) {
        switch association.receive(header, recordBytes: records.count, at: context.now.nanoseconds) {
        case .ignore: return
        case .end(let reason): return endSession(reason)
        case .begin(let process, let limit): begin(process, limit, context)
        case .accept: break
        }
        guard let session, !header.isHello else { return }
        let failure: AssociationEnd? = records.withUnsafeBytes { bytes in
            var reader = RecordReader(bytes)
            do throws(AssociationEnd) {
                while reader.remaining > 0 { try readRecord(&reader, session, context) }
                return nil
            } catch {
                return error
            }
        }
        if let failure { end(failure) }
    }

    private mutating func readRecord(
        _ reader: inout RecordReader,
        _ session: Session,
        _ context: borrowing Context<Message>
    )
        throws(AssociationEnd)
    {
        switch try reader.record(messageLimitBytes: session.messageLimitBytes) {
        case .message(let header):
            let payload = try reader.take(header.sizeBytes)
            deliver(IncomingMessage(header, session), payload)
        case .piece(let stream, let total, let size):
            guard let whole = try pieces.add(reader.take(size), to: stream, totalBytes: total) else { return }
            try unpack(whole, stream, session, context)
        case .receipt(let stream):
            guard session.state.withLock({ $0.queue.recordReceipt(of: stream) }) else {
                throw .malformed("a receipt is for no message")
            }
        case .credit(let export): session.returnCredit(at: export)
        case .thrown(let number, let error):
            guard let reply = session.takeReply(number) else { return peer.directory.root.recordLateReply() }
            reply.fail(error.unpacked(options.errors))
        case .dropped(let number, let error):
            error.unpacked(options.errors).failAsks { session.takeReply(number)?.release() }
        case .cancel(let number): session.expire(number)
        case .watch(let export): peer.directory.exports.watch(export, for: session)
        case .release(let export, let weight): peer.directory.exports.release(export, weight: weight)
        case .down(let export, let reason): session.endProxies(of: export, reason.unpacked(options.errors))
        case .stop(let export, let order): peer.directory.exports.actor(export)?.stop(order)
        case .link(let number, let address, let export): try session.acceptLink(number, from: address, to: export)
        case .unlink(let number): session.takeLink(number)?.remove()
        case .exit(let number, let reason):
            if let link = session.takeLink(number) { LinkHandle.exit([link], reason.unpacked(options.errors)) }
        }
    }

    private mutating func unpack(
        _ whole: [UInt8],
        _ stream: UInt64,
        _ session: Session,
        _ context: borrowing Context<Message>
    ) throws(AssociationEnd) {
        let head: Result<MessageHeader, AssociationEnd> = whole.withUnsafeBytes { bytes in
            Result { () throws(AssociationEnd) in
                var reader = RecordReader(bytes)
                guard case .message(let header) = try reader.record(messageLimitBytes: session.messageLimitBytes),
                    header.sizeBytes == reader.remaining
                else { throw .malformed("pieces make no message") }
                return header
            }
        }
        let header = try head.get()
        let incoming = IncomingMessage(header, session)
        let offset = whole.count - header.sizeBytes
        guard whole.count > WireLimit.inlineBytes else {
            pieces.close(stream)
            return whole.withUnsafeBytes { deliver(incoming, UnsafeRawBufferPointer(rebasing: $0[offset...])) }
        }
        let unpacker = Unpacker(incoming: incoming, bytes: whole, offset: offset)
        guard let child = try? context.spawn(options: SpawnOptions(onStop: .cancelHandler), { unpacker }) else {
            throw .stopped
        }
        context.monitor(child) { _ in .unpacked(incoming, stream: stream) }
        child.send(())
    }

    private mutating func deliver(_ incoming: IncomingMessage, _ payload: UnsafeRawBufferPointer) {
        if incoming.isMessage { messagesReceived += 1 }
        incoming.deliver(payload)
    }
}

extension ActorHandle {
    fileprivate func stop(_ order: StopOrder) {
        switch order {
        case .stop: untyped.stop()
        case .kill: untyped.kill()
        }
    }
}
