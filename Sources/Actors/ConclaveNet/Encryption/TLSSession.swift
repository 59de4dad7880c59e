/// One side of a TLS 1.3 connection whose key is a `SharedKey`. It turns bytes into bytes, and uses no socket.
///
/// The owner calls `shakeHands` until `isEstablished`, and then `encrypt` and `decrypt`. After each call, also one that
/// fails, it sends `output`. A failure is final. One actor uses a session.
package final class TLSSession {
    /// The most bytes that the other side may send until the handshake is complete. It needs about 500.
    static let handshakeLimitBytes = 16 * 1024
    /// The most plain bytes in one record.
    static let recordBytes = 16 * 1024
    /// The most plain bytes for one call of `encrypt`. More would delay urgent frames, and hide backpressure.
    static let aheadBytes = 4 * recordBytes

    /// Bytes for the other side.
    var output = SendBuffer(limitBytes: .max)
    private(set) var isEstablished = false
    private(set) var failure: TLSError?
    /// Why the accepting side has no key for the identity that was offered.
    private(set) var refusal: LinkRefusal?
    /// The bytes that have arrived during the handshake.
    private(set) var handshakeBytes = 0

    private let library: OpenSSL
    private let terms: SecretExchange.Terms
    // SAFETY: an `SSL` that only this object uses and frees. It owns the two memory buffers.
    private let connection: OpenSSL.Object
    private let incoming: OpenSSL.Object
    private let outgoing: OpenSSL.Object
    private let recordsPerKey: Int
    /// Records encrypted with the current key.
    private var records = 0

    /// - Parameters:
    ///   - recordsPerKey: AES-GCM is safe for 2^24.5 records (RFC 8446, section 5.5), and OpenSSL does not change keys
    ///     by itself.
    ///   - chosen: nil for `OpenSSL.shared`.
    init(
        _ side: SecretExchange.Side,
        _ terms: SecretExchange.Terms,
        recordsPerKey: Int = 1 << 22,
        library chosen: OpenSSL? = nil
    ) throws(TLSError) {
        let library: OpenSSL
        if let chosen { library = chosen } else { library = try OpenSSL.shared.get() }
        library.clearErrors()
        guard let connection = library.newConnection(library.context) else { throw .handshake(library.takeReason()) }
        let incoming = library.newBuffer(library.memoryMethod())
        let outgoing = library.newBuffer(library.memoryMethod())
        library.setBuffers(connection, incoming, outgoing)
        guard let incoming, let outgoing else {
            library.freeConnection(connection)
            throw .handshake(library.takeReason())
        }
        self.library = library
        self.terms = terms
        self.recordsPerKey = recordsPerKey
        self.connection = connection
        self.incoming = incoming
        self.outgoing = outgoing
        // SAFETY: OpenSSL uses the pointer only in callbacks, which run inside this object's methods.
        guard library.setData(connection, 0, Unmanaged.passUnretained(self).toOpaque()) == 1 else {
            throw .handshake(library.takeReason())
        }
        guard side == .connecting else {
            library.setAccepting(connection)
            return
        }
        // Without this, a server that ignores the key and shows any certificate would be accepted.
        library.setVerification(connection, OpenSSL.Number.verifiesPeer, nil)
        library.setConnecting(connection)
    }

    deinit { library.freeConnection(connection) }

    /// Whether `byte` can be the first one that the other side sends: it begins a handshake record or an alert.
    static func canBegin(with byte: UInt8) -> Bool { byte == 0x16 || byte == 0x15 }

    /// Whether `bytes` begin like the first message of a connecting side.
    static func isHello(_ bytes: UnsafeRawBufferPointer) -> Bool { bytes.starts(with: [0x16, 0x03, 0x01]) }

    /// Whether a part of a record has arrived.
    var hasPartialRecord: Bool { library.hasPending(connection) == 1 }

    // MARK: The handshake

    /// Continues the handshake. Removes from `received` what it uses: the rest is for `decrypt`.
    func shakeHands(_ received: inout ByteQueue) throws(TLSError) {
        precondition(!isEstablished, "the handshake is complete")
        if let failure { throw failure }
        let count = min(received.count, Self.handshakeLimitBytes - handshakeBytes)
        library.clearErrors()
        // SAFETY: OpenSSL copies the bytes before the queue changes.
        guard feed(UnsafeRawBufferPointer(rebasing: received.bytes[..<count])) else { throw fail(TLSError.handshake) }
        received.removeFirst(count)
        handshakeBytes += count
        let result = library.handshake(connection)
        guard result == 1 || wantsInput(after: result) else { throw fail(TLSError.handshake) }
        // A refusal must be the first answer, even if OpenSSL would ask for another key exchange.
        guard refusal == nil else { throw fail { _ in .handshake("it has no key for this peer") } }
        if result == 1 {
            guard library.usedSharedKey(connection) == 1 else { throw fail { _ in .handshake("it used no secret") } }
            isEstablished = true
        } else if handshakeBytes == Self.handshakeLimitBytes {
            throw fail { _ in .handshake("it has more than \(Self.handshakeLimitBytes) bytes") }
        }
        collectOutput()
    }

    /// Runs a handshake between two sessions in memory.
    static func rehearse(with library: OpenSSL) throws(TLSError) {
        let terms = SecretExchange.Terms(Secret("the key of a rehearsal".utf8), acceptingSide: "")
        let connecting = try TLSSession(.connecting, terms, library: library)
        let accepting = try TLSSession(.accepting, terms, library: library)
        var flight = ByteQueue()
        for side in [connecting, accepting, connecting, accepting] {
            try side.shakeHands(&flight)
            flight.append(side.takeOutput())
        }
        guard accepting.isEstablished else { throw .handshake("it does not end") }
    }

    /// Removes and returns `output`.
    func takeOutput() -> [UInt8] {
        defer { output.removeAll() }
        return Array(output.bytes)
    }

    static func owner(of connection: OpenSSL.Object) -> TLSSession? {
        // SAFETY: see `init`.
        OpenSSL.dataOfConnection?(connection, 0).map { Unmanaged.fromOpaque($0).takeUnretainedValue() }
    }

    /// Called by OpenSSL on the connecting side. Returns the size of the key, or 0 without one.
    func offer(identity: UnsafeMutableRawBufferPointer, key: UnsafeMutableRawBufferPointer) -> Int {
        let shared = SharedKey(offering: terms)
        let name = Array(shared.identity.utf8) + [0]
        guard name.count <= identity.count, shared.key.count <= key.count else { return 0 }
        identity.copyBytes(from: name)
        key.copyBytes(from: shared.key)
        return shared.key.count
    }

    /// Called by OpenSSL on the accepting side. Returns the size of the key, or 0 without one.
    func find(key: UnsafeMutableRawBufferPointer, for identity: String) -> Int {
        do {
            guard let shared = try SharedKey(named: identity, in: terms), shared.key.count <= key.count else {
                return 0
            }
            key.copyBytes(from: shared.key)
            return shared.key.count
        } catch {
            refusal = error
            return 0
        }
    }

    // MARK: Records

    /// Encrypts at most `aheadBytes` from the front of `plain`, which must not be empty. Returns how many.
    func encrypt(_ plain: UnsafeRawBufferPointer) throws(TLSError) -> Int {
        precondition(isEstablished && !plain.isEmpty, "encrypting needs a complete handshake, and bytes")
        if let failure { throw failure }
        library.clearErrors()
        if records >= recordsPerKey {
            guard library.updateKey(connection, OpenSSL.Number.ownKeyOnly) == 1 else { throw fail(TLSError.record) }
            records = 0
        }
        let count = Int(library.write(connection, plain.baseAddress, CInt(min(plain.count, Self.aheadBytes))))
        guard count > 0 else { throw fail(TLSError.record) }
        records += (count + Self.recordBytes - 1) / Self.recordBytes
        collectOutput()
        return count
    }

    /// Takes bytes from the other side, for the next call of `decrypt`. They are copied.
    func receive(_ bytes: UnsafeRawBufferPointer) throws(TLSError) {
        if let failure { throw failure }
        guard feed(bytes) else { throw fail(TLSError.record) }
    }

    /// Appends the content of all complete records to `plain`. If a record is bad, those before it are still appended.
    func decrypt(into plain: inout ByteQueue) throws(TLSError) {
        precondition(isEstablished, "decrypting needs a complete handshake")
        if let failure { throw failure }
        // An error that another user of this thread left behind would make "wants input" look fatal.
        library.clearErrors()
        // Each call returns one record.
        while library.bufferedBytes(incoming) > 0 {
            let memory = plain.reserve(Self.recordBytes)
            let count = library.read(connection, memory.baseAddress, CInt(Self.recordBytes))
            guard count > 0 else {
                if wantsInput(after: count) { return }
                throw fail(TLSError.record)
            }
            plain.commit(Int(count))
        }
    }

    private func feed(_ bytes: UnsafeRawBufferPointer) -> Bool {
        bytes.isEmpty || library.writeBuffer(incoming, bytes.baseAddress, CInt(clamping: bytes.count)) == bytes.count
    }

    private func wantsInput(after result: CInt) -> Bool {
        library.outcome(connection, result) == OpenSSL.Number.wantsInput
    }

    private func collectOutput() {
        let count = library.bufferedBytes(outgoing)
        guard count > 0 else { return }
        _ = output.append(sizeBytes: count) { [library, outgoing] memory in
            let copied = library.readBuffer(outgoing, memory.baseAddress, CInt(count))
            precondition(copied == count, "a memory buffer returns all that it holds")
        }
    }

    /// Records the failure, and puts OpenSSL's alert for the other side into `output`.
    private func fail(_ error: (_ reason: String) -> TLSError) -> TLSError {
        let error = error(library.takeReason())
        failure = error
        collectOutput()
        return error
    }
}
