import ConclaveSystem

package struct ConnectionLimits: Hashable, Sendable {
    /// Bytes to read before yielding to other actors.
    package var readPerTurnBytes: Int
    /// Reading pauses when unsent output exceeds this, and resumes at `lowWaterBytes`.
    package var highWaterBytes: Int
    package var lowWaterBytes: Int
    /// The limit on unsent output. See `SendBuffer`.
    package var sendBytes: Int

    package init(
        readPerTurnBytes: Int = 256 * 1024,
        highWaterBytes: Int = 1024 * 1024,
        lowWaterBytes: Int = 256 * 1024,
        sendBytes: Int = FrameCodec.defaultMaximumSizeBytes + FrameCodec.headerSizeBytes
    ) {
        precondition(readPerTurnBytes > 0, "a turn must read something")
        precondition(
            0 <= lowWaterBytes && lowWaterBytes < highWaterBytes,
            "the low-water mark must be below the high one"
        )
        self.readPerTurnBytes = readPerTurnBytes
        self.highWaterBytes = highWaterBytes
        self.lowWaterBytes = lowWaterBytes
        self.sendBytes = sendBytes
    }

    /// Makes the limits for a `Connection`, whose `InputQueue` decides when reading pauses.
    init(outputBytes: Int) {
        precondition(outputBytes > 0, "a connection must be allowed to send something")
        self.init(highWaterBytes: .max, sendBytes: outputBytes)
    }
}

/// Reads and writes the bytes of one connection. Closes it when released.
///
/// The owner is a behaviour. It makes this object in `started`, with a `notify` that sends a message to itself. On that
/// message it calls `receive`, removes what it understands from `received`, and appends its answers to `outgoing`. In
/// `batchEnded` it calls `flush`, so that all answers of a batch leave in one system call.
package final class ConnectionIO {
    package enum Input: Equatable, Sendable {
        /// The connection is open. `newBytes`, perhaps 0, were read. Without encryption, all are now in `received`.
        case open(newBytes: Int)
        /// End of stream. An earlier call returned the last bytes.
        case ended
        /// The connection or the attempt to connect failed.
        case failed(SocketError)
    }

    // SAFETY: one actor uses this object. While it changes a buffer in place, it calls no method of this object. So
    // accesses never overlap, and checking them would only slow down each request.

    /// Bytes that have arrived and have not been removed yet.
    @exclusivity(unchecked) package var received = ByteQueue()
    @exclusivity(unchecked) package var outgoing: SendBuffer
    package let limits: ConnectionLimits
    /// The owner wants no input for now, for example because too many requests are in progress.
    @exclusivity(unchecked) package private(set) var isPaused = false

    private let stream: any ByteStream
    /// Nil if the stream is no `Socket`.
    package var socket: Socket? { stream as? Socket }
    @exclusivity(unchecked) private var watch: (any SocketWatch)?
    /// The address being connected to. Nil once connected.
    @exclusivity(unchecked) private var connectingTo: SocketAddress?
    /// The kernel may hold unread input, which it does not report again.
    @exclusivity(unchecked) private var inputWaits = false
    /// The other side has closed or failed. The end must be read even after a short read.
    @exclusivity(unchecked) private var hasHungUp = false
    /// The kernel's buffer is full. The watch reports when there is free space.
    @exclusivity(unchecked) private var waitsForCapacity = false
    /// Reading is paused above the high-water mark. Implies `waitsForCapacity`, so that a write will resume it.
    @exclusivity(unchecked) private var isHeldBack = false
    /// If set, `received` and `outgoing` hold plain bytes, and the stream carries encrypted ones.
    @exclusivity(unchecked) private var tls: TLSSession?
    /// An error that followed bytes in one call of `receive`. The kernel reports it only once.
    private var failureAfterInput: SocketError?

    /// - Parameter notify: see `SocketEvents.watch`.
    package init(
        _ socket: Socket,
        limits: ConnectionLimits = ConnectionLimits(),
        events: any SocketEvents,
        notify: @escaping @Sendable () -> Void
    ) throws(SocketError) {
        stream = socket
        self.limits = limits
        outgoing = SendBuffer(limitBytes: limits.sendBytes)
        watch = try events.watch(socket, for: .readable, notify: notify)
    }

    /// Starts connecting. Bytes can be appended at once, and are sent when the socket is connected.
    package init(
        connectingTo address: SocketAddress,
        limits: ConnectionLimits = ConnectionLimits(),
        events: any SocketEvents,
        notify: @escaping @Sendable () -> Void
    ) throws(SocketError) {
        let socket: Socket
        if let kernel = events as? any SimulatedKernel {
            socket = kernel.connect(to: address)
        } else {
            socket = try Socket.connect(to: address)
        }
        stream = socket
        self.limits = limits
        outgoing = SendBuffer(limitBytes: limits.sendBytes)
        connectingTo = address
        watch = try events.watch(socket, for: .writable, notify: notify)
    }

    /// For a simulated connection. `watch` notifies the owner.
    package init(_ stream: any ByteStream, watch: any SocketWatch) {
        self.stream = stream
        self.watch = watch
        limits = ConnectionLimits()
        outgoing = SendBuffer(limitBytes: limits.sendBytes)
    }

    deinit { close() }

    package var isConnected: Bool { connectingTo == nil }

    package var remoteAddress: SocketAddress? { socket?.remoteAddress }

    /// Ends the connection. Bytes that were not flushed are lost. Idempotent.
    package func close() {
        guard let watch else { return }
        self.watch = nil
        stream.shutdown()
        watch.cancel()
    }

    /// Like `close`, but the other side gets an error instead of the end of the stream.
    func reset() {
        // The option fails only if the connection is already lost.
        guard let watch, (try? socket?.set(.resetOnClose)) != nil else { return close() }
        self.watch = nil
        watch.cancel()
    }

    /// Like `close`, but flushed bytes still arrive if the other side sends more. See `ClosingSockets`.
    package func finish() { finish(in: nil, isPromised: false) }

    func finish(in group: ClosingSockets.Group?, isPromised: Bool) {
        guard let watch, let socket, isConnected else { return close() }
        self.watch = nil
        watch.cancel()
        ClosingSockets.shared.add(socket, to: group, isPromised: isPromised)
    }

    /// See `BufferUse`.
    package func freeEmptyBuffers() {
        received.freeIfEmpty()
        outgoing.freeIfEmpty()
    }

    /// Whether all output was flushed, and some of it has not arrived yet.
    var isOutputUnderWay: Bool { outgoing.isEmpty && socket?.hasUnacknowledgedOutput == true }
}

// MARK: - Input

extension ConnectionIO {
    /// Writes and reads as far as the socket and the limits allow. Call once per notification.
    ///
    /// - Parameter mostBytes: a positive limit for this call. Unlike `readPerTurnBytes`, it is exact.
    package func receive(atMost mostBytes: Int = .max) -> Input {
        guard let watch else { return .open(newBytes: 0) }
        let readiness = watch.take()
        if readiness.contains(.hangUp) { hasHungUp = true }
        if readiness.contains(.readable) { inputWaits = true }
        if let address = connectingTo {
            guard !readiness.isDisjoint(with: [.writable, .hangUp]) else { return .open(newBytes: 0) }
            do { try socket?.finishConnecting(to: address) } catch { return .failed(error) }
            connectingTo = nil
            // Input may have arrived together with the connection.
            inputWaits = true
            if let error = write() { return .failed(error) }
        } else if readiness.contains(.writable), waitsForCapacity {
            waitsForCapacity = false
            if let error = write() { return .failed(error) }
        }
        return read(atMost: mostBytes)
    }

    /// Stops reading until `resumeInput`. The other side can send until the kernel's buffers are full.
    package func pauseInput() { isPaused = true }

    package func resumeInput() {
        isPaused = false
        readAgain()
    }

    /// A loss that `receive` has not returned, because bytes came first or the input is paused.
    ///
    /// - Parameter polls: asks the kernel even if the watch has reported no hang-up.
    func takeFailure(polls: Bool) -> SocketError? {
        if let error = failureAfterInput.take() { return error }
        return isPaused && (hasHungUp || polls) ? socket?.takeFailure() : nil
    }

    private func read(atMost mostBytes: Int) -> Input {
        // A batch can span many turns, so large output is written now rather than when the batch ends.
        if outgoing.count > limits.highWaterBytes {
            if !waitsForCapacity, let error = write() { return .failed(error) }
            isHeldBack = waitsForCapacity && outgoing.count > limits.lowWaterBytes
        }
        guard inputWaits, !isPaused, !isHeldBack else {
            rearm()
            return .open(newBytes: 0)
        }
        var total = 0
        while total < min(limits.readPerTurnBytes, mostBytes) {
            let space = received.reserve(Self.readAtLeastBytes)
            // SAFETY: the front of `space`, which is used before `received` changes.
            let memory = UnsafeMutableRawBufferPointer(rebasing: space[..<min(space.count, mostBytes - total)])
            switch stream.receive(into: memory) {
            case .bytes(let count):
                if let tls {
                    // SAFETY: the session copies these bytes before it changes `received`.
                    let bytes = UnsafeRawBufferPointer(rebasing: memory[..<count])
                    if let error = decrypt(bytes, with: tls) { return .failed(error) }
                } else {
                    received.commit(count)
                }
                total += count
                // A short read has emptied the kernel's buffer. Later input is reported again.
                if count < memory.count, !hasHungUp {
                    inputWaits = false
                    rearm()
                    return .open(newBytes: total)
                }
            case .wouldBlock:
                inputWaits = false
                rearm()
                return .open(newBytes: total)
            case .endOfStream:
                guard total > 0 else { return .ended }
                readAgain()
                return .open(newBytes: total)
            case .failed(let error):
                guard total > 0 else { return .failed(error) }
                failureAfterInput = error
                readAgain()
                return .open(newBytes: total)
            }
        }
        readAgain()
        return .open(newBytes: total)
    }

    private static var readAtLeastBytes: Int { 2048 }

    /// Notifies the owner again if there is more to read, after other actors have had their turn.
    private func readAgain() {
        if inputWaits { watch?.again(.readable) } else { rearm() }
    }

    private func rearm() {
        var interest: Readiness = inputWaits ? [] : .readable
        if waitsForCapacity { interest.insert(.writable) }
        watch?.rearm(for: interest)
    }
}

// MARK: - Output

extension ConnectionIO {
    /// Writes as much as the kernel takes. The rest follows when there is free space.
    package func flush() throws(SocketError) {
        guard watch != nil, unsentBytes > 0 else { return }
        guard connectingTo == nil, !waitsForCapacity, let error = write() else { return }
        throw error
    }

    /// Like appending to `outgoing` and flushing, but copies only the bytes that the kernel does not take at once.
    ///
    /// - Precondition: the connection is established and plain, `outgoing` is empty, and `bytes` fit in it.
    package func send(_ bytes: UnsafeRawBufferPointer) throws(SocketError) {
        precondition(isConnected && outgoing.isEmpty, "bytes would overtake earlier output")
        precondition(tls == nil, "bytes would bypass the encryption")
        guard watch != nil, !bytes.isEmpty else { return }
        var sent = 0
        switch stream.send(bytes) {
        case .bytes(let count): sent = count
        case .wouldBlock, .endOfStream: break
        case .failed(let error): throw error
        }
        guard sent < bytes.count else { return }
        let fits = outgoing.append(UnsafeRawBufferPointer(rebasing: bytes[sent...]))
        precondition(fits, "more bytes than the send buffer holds")
        try flush()
    }

    /// Makes the next `flush` write even if the watch has not reported free space. Call `flush` at once.
    package func retryOutput() { waitsForCapacity = false }

    /// Drops the output after sending has failed. What the other side sent before can still be read.
    package func discardOutput() {
        outgoing.removeAll()
        waitsForCapacity = false
        isHeldBack = false
        readAgain()
    }

    private func write() -> SocketError? {
        let result = if let tls { flush(through: tls) } else { outgoing.flush(to: stream) }
        switch result {
        case .drained:
            break
        case .pending:
            waitsForCapacity = true
            rearm()
        case .failed(let error):
            return error
        }
        if isHeldBack, outgoing.count <= limits.lowWaterBytes {
            isHeldBack = false
            readAgain()
        }
        return nil
    }
}

// MARK: - Encryption

extension ConnectionIO {
    var isEncrypted: Bool { tls != nil }

    /// If set, this is the reason for the socket error that `receive` or `flush` has reported.
    var encryptionFailure: TLSError? { tls?.failure }

    /// The bytes that the kernel has not taken yet.
    var unsentBytes: Int { outgoing.count + (tls?.output.count ?? 0) }

    /// Whether bytes have arrived that the owner has not removed, or that cannot be decrypted yet.
    var hasPartialInput: Bool { !received.isEmpty || tls?.hasPartialRecord == true }

    /// Encrypts and decrypts from now on. What is in `outgoing` still leaves as it is, and what is in `received` is
    /// decrypted. The session's handshake must be complete, and its output must have been taken.
    func encrypt(with session: TLSSession) throws(SocketError) {
        precondition(tls == nil && session.output.isEmpty, "bytes would leave in the wrong order")
        _ = session.output.append(outgoing.bytes)
        outgoing.removeAll()
        tls = session
        let rest = Array(received.bytes)
        received.removeAll()
        if let error = rest.withUnsafeBytes({ decrypt($0, with: session) }) { throw error }
    }

    private func decrypt(_ bytes: UnsafeRawBufferPointer, with tls: TLSSession) -> SocketError? {
        do {
            try tls.receive(bytes)
            try tls.decrypt(into: &received)
            return nil
        } catch {
            // The alert tells the other side why the connection ends. It is lost if the kernel has no space.
            _ = tls.output.flush(to: stream)
            return SocketError(.receive, .protocolError)
        }
    }

    /// Encrypts more only when the kernel has taken all encrypted bytes.
    private func flush(through tls: TLSSession) -> SendBuffer.Flush {
        while true {
            let result = tls.output.flush(to: stream)
            guard result == .drained, !outgoing.isEmpty else { return result }
            guard let count = try? tls.encrypt(outgoing.bytes) else {
                return .failed(SocketError(.send, .protocolError))
            }
            outgoing.queue.removeFirst(count)
        }
    }
}
