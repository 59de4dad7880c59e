import ConclaveTestSupport
import Testing

@testable import ConclaveNet

/// Both sides of an encrypted connection, in memory. Bytes travel in pieces of random sizes.
final class TLSPair {
    final class Side {
        let session: TLSSession
        var plain = ByteQueue()
        private var unread = ByteQueue()

        init(_ session: TLSSession) { self.session = session }

        func receive(_ bytes: [UInt8]) throws(TLSError) {
            unread.append(bytes)
            if !session.isEstablished { try session.shakeHands(&unread) }
            guard session.isEstablished else { return }
            try session.receive(unread.bytes)
            unread.removeAll()
            try session.decrypt(into: &plain)
        }

        /// Returns the encrypted bytes.
        func encrypt(_ bytes: [UInt8]) throws -> [UInt8] {
            var rest = bytes[...]
            while !rest.isEmpty { rest = rest.dropFirst(try rest.withUnsafeBytes { try session.encrypt($0) }) }
            return session.takeOutput()
        }
    }

    let connecting: Side
    let accepting: Side
    var random: TestRandom

    /// Each letter is a secret, the current one first.
    static func terms(_ letters: String = "a", to name: String = "1") -> SecretExchange.Terms {
        let secrets = letters.utf8.map { Secret(repeatElement($0, count: 16)) }
        return SecretExchange.Terms(secrets[0], old: secrets.dropFirst().first, acceptingSide: name)
    }

    init(seed: UInt64 = 0, accepting terms: SecretExchange.Terms = TLSPair.terms(), recordsPerKey: Int = 1000) throws {
        connecting = Side(try TLSSession(.connecting, Self.terms(), recordsPerKey: recordsPerKey))
        accepting = Side(try TLSSession(.accepting, terms, recordsPerKey: recordsPerKey))
        random = TestRandom(seed: seed)
    }

    func deliver(_ bytes: [UInt8], to side: Side) throws(TLSError) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = 1 + random.below([1, 7, 300, 50_000][random.below(4)])
            try side.receive(Array(rest.prefix(count)))
            rest = rest.dropFirst(count)
        }
    }

    /// Runs the handshake, and returns the sizes of its three flights.
    @discardableResult
    func shakeHands(change: (_ flight: Int, inout [UInt8]) -> Void = { _, _ in }) throws(TLSError) -> [Int] {
        try connecting.receive([])
        var sizes: [Int] = []
        for (from, to) in [(connecting, accepting), (accepting, connecting), (connecting, accepting)] {
            var bytes = from.session.takeOutput()
            change(sizes.count, &bytes)
            sizes.append(bytes.count)
            try deliver(bytes, to: to)
        }
        return sizes
    }
}

@Suite("TLS in memory", .admitted(.alone)) struct TLSSessionTests {
    private let text = Array("a stored value".utf8)

    @Test("bytes arrive intact in both directions, however they are split", arguments: testSeeds(count: 12))
    func splits(seed: UInt64) throws {
        let pair = try TLSPair(seed: seed, recordsPerKey: 1 + Int(seed % 3))
        try pair.shakeHands()
        let pool = pair.random.bytes(70_000)
        for _ in 0..<20 {
            let sizes = [1, 300, 16_383, 16_384, 16_385, 65_537, 1 + pair.random.below(pool.count)]
            let message = Array(pool.suffix(sizes[pair.random.below(sizes.count)]))
            let sides = [pair.connecting, pair.accepting].shuffled(using: &pair.random)
            try pair.deliver(try sides[0].encrypt(message), to: sides[1])
            #expect(Array(sides[1].plain.bytes) == message)
            sides[1].plain.removeAll()
        }
    }

    @Test("encrypted bytes hide their content, and differ for each connection")
    func privacy() throws {
        let records = try (0..<2).map { _ in
            let pair = try TLSPair()
            try pair.shakeHands()
            return try pair.connecting.encrypt(text)
        }
        #expect(records[0] != records[1])
        #expect(records[0].firstRange(of: text) == nil)
    }

    @Test("the key changes after its share of records, any number of times")
    func keyUpdates() throws {
        let pair = try TLSPair(recordsPerKey: 2)
        try pair.shakeHands()
        let sizes = try (0..<200).map { _ in
            let bytes = try pair.connecting.encrypt([1])
            try pair.deliver(bytes, to: pair.accepting)
            return bytes.count
        }
        // A record that announces the next key has 27 bytes.
        #expect(sizes.prefix(5) == [23, 23, 50, 23, 50])
        #expect(pair.accepting.plain.count == 200)
    }

    @Test("records that arrive together with the end of the handshake are kept")
    func earlyRecords() throws {
        let pair = try TLSPair()
        try pair.connecting.receive([])
        try pair.accepting.receive(pair.connecting.session.takeOutput())
        try pair.connecting.receive(pair.accepting.session.takeOutput())
        let long = [UInt8](repeating: 7, count: 3 * TLSSession.handshakeLimitBytes)
        try pair.accepting.receive(try pair.connecting.encrypt(long))
        #expect(Array(pair.accepting.plain.bytes) == long)
    }

    @Test("a part of a record is reported, and yields nothing")
    func partialRecord() throws {
        let pair = try TLSPair()
        try pair.shakeHands()
        let record = try pair.connecting.encrypt(text)
        try pair.accepting.receive(record.dropLast())
        #expect(pair.accepting.session.hasPartialRecord && pair.accepting.plain.count == 0)
        try pair.accepting.receive(record.suffix(1))
        #expect(!pair.accepting.session.hasPartialRecord && pair.accepting.plain.count == text.count)
    }

    @Test("any changed byte of a record ends the connection, and both sides know why", .proves("cluster-8"))
    func changedRecord() throws {
        for position in 0..<text.count + 22 {
            let pair = try TLSPair(seed: UInt64(position))
            try pair.shakeHands()
            let first = try pair.connecting.encrypt([1])
            var second = try pair.connecting.encrypt(text)
            second[position] ^= 1 << pair.random.below(8)
            // A changed length takes effect when enough bytes have followed.
            let rest = try pair.connecting.encrypt([UInt8](repeating: 0, count: 20_000))
            let error = #expect(throws: TLSError.self) { try pair.deliver(first + second + rest, to: pair.accepting) }
            #expect("\(error as Any)".contains("changed on the way"))
            #expect(Array(pair.accepting.plain.bytes) == [1])
            #expect(throws: TLSError.self) { try pair.accepting.encrypt([1]) }
            let alert = pair.accepting.session.takeOutput()
            #expect(throws: TLSError.self, "byte \(position)") { try pair.connecting.receive(alert) }
        }
    }

    @Test("a record that is repeated, left out or reflected ends the connection", arguments: 0..<3)
    func misplacedRecord(kind: Int) throws {
        let pair = try TLSPair()
        try pair.shakeHands()
        let first = try pair.connecting.encrypt([1])
        let second = try pair.connecting.encrypt([2])
        let cases = [(first + first, pair.accepting), (second, pair.accepting), (first, pair.connecting)]
        #expect(throws: TLSError.self) { try cases[kind].1.receive(cases[kind].0) }
    }

    @Test("a changed byte never lets the handshake succeed", arguments: testSeeds(count: 60))
    func changedHandshake(seed: UInt64) throws {
        let pair = try TLSPair(seed: seed)
        _ = try? pair.shakeHands { flight, bytes in
            guard flight == Int(seed % 3) else { return }
            // The header of a plain record is not part of the handshake.
            bytes[5 + pair.random.below(bytes.count - 5)] ^= 1 << pair.random.below(8)
        }
        #expect(!pair.accepting.session.isEstablished)
    }

    @Test("the accepting side takes either of its secrets, and says why it has no key")
    func keys() throws {
        let cases: [(SecretExchange.Terms, LinkRefusal?)] = [
            (TLSPair.terms("ab"), nil), (TLSPair.terms("ba"), nil), (TLSPair.terms("bc"), .wrongSecret),
            (TLSPair.terms("a", to: "2"), .wrongRecipient), (TLSPair.terms("b", to: "2"), .wrongSecret),
        ]
        for (terms, refusal) in cases {
            let pair = try TLSPair(accepting: terms)
            _ = try? pair.shakeHands()
            #expect(pair.accepting.session.refusal == refusal)
            #expect(pair.accepting.session.isEstablished == (refusal == nil))
        }
    }

    // Servers of different releases must agree on this. The values are from Python's hmac module.
    @Test("keys and identities are derived as documented")
    func derivation() throws {
        let shared = SharedKey(offering: TLSPair.terms())
        #expect(shared.key.prefix(8) == [0xA7, 0x6B, 0x77, 0x38, 0xA8, 0x63, 0x2F, 0x84])
        #expect(shared.identity.hasPrefix("conclave1:6b86b273") && shared.identity.hasSuffix("52029a6b"))
        #expect(try SharedKey(named: "another program", in: TLSPair.terms()) == nil)
    }

    @Test("garbage fails the handshake within its limit", arguments: testSeeds(count: 40))
    func garbage(seed: UInt64) throws {
        let pair = try TLSPair(seed: seed)
        try pair.connecting.receive([])
        let hello = pair.connecting.session.takeOutput()
        let bytes = hello.prefix(pair.random.below(hello.count - 8)) + pair.random.bytes(TLSSession.handshakeLimitBytes)
        #expect(throws: TLSError.self) {
            try pair.deliver(Array(bytes), to: seed.isMultiple(of: 2) ? pair.accepting : pair.connecting)
        }
    }

    @Test("a handshake message that never ends is cut off at the limit")
    func endlessHandshake() throws {
        // A record of 16 KiB begins a hello of 64 KiB.
        let bytes: [UInt8] =
            [0x16, 3, 1, 0x40, 0, 1, 1, 0, 0] + repeatElement(0, count: TLSSession.handshakeLimitBytes)
        #expect(throws: TLSError.handshake("it has more than 16384 bytes")) { try TLSPair().accepting.receive(bytes) }
    }

    @Test("an error that other code left on the thread does not end a connection")
    func foreignError() throws {
        let pair = try TLSPair()
        try pair.shakeHands()
        let record = try pair.connecting.encrypt(text)
        let library = try OpenSSL.shared.get()
        let other = try #require(library.newConnection(library.context))
        defer { library.freeConnection(other) }
        // This fails, because the connection has no side.
        #expect(library.handshake(other) < 0)
        try pair.accepting.receive(record.dropLast())
        try pair.accepting.receive(record.suffix(1))
        #expect(Array(pair.accepting.plain.bytes) == text)
    }

    /// Runs a handshake, with the further round trip that another key exchange needs.
    private func connect(
        _ connecting: String,
        to accepting: String,
        _ terms: SecretExchange.Terms = TLSPair.terms()
    ) throws -> (accepting: TLSSession, flights: Int) {
        let sides = [
            try TLSSession(.connecting, TLSPair.terms(), library: OpenSSL(groups: connecting)),
            try TLSSession(.accepting, terms, library: OpenSSL(groups: accepting)),
        ]
        var flight = ByteQueue()
        var count = 0
        while count < 8, (try? sides[count % 2].shakeHands(&flight)) != nil, !sides[1].isEstablished {
            flight.append(sides[count % 2].takeOutput())
            count += 1
        }
        return (sides[1], count)
    }

    // A host in FIPS mode has only P-256.
    @Test("a server talks to peers that have only one of X25519 and P-256", arguments: ["X25519", "P-256"])
    func groups(other: String) throws {
        let own = OpenSSL.groupLists[0]
        let outbound = try connect(own, to: other)
        #expect(outbound.accepting.isEstablished && outbound.flights == (other == "X25519" ? 3 : 5))
        #expect(try connect(other, to: own).accepting.isEstablished)
        let refused = try connect(own, to: other, TLSPair.terms("b"))
        #expect(refused.accepting.refusal == .wrongSecret && refused.flights == 1)
    }

    @Test("a missing key exchange is skipped; without any, the error names the file")
    func missingGroup() throws {
        try TLSSession.rehearse(with: OpenSSL.firstWorking(among: ["unknown:P-256", "P-256"]))
        let error = #expect(throws: TLSError.self) { try OpenSSL.firstWorking(among: ["unknown"]) }
        #expect(error?.description.contains("forbids the handshake") == true)
        #expect(error?.description.contains(".cnf, allow") == true)
    }

    @Test("without OpenSSL, the error says what to install")
    func missingLibrary() {
        let error = #expect(throws: TLSError.self) { try OpenSSL(from: ["/nowhere/libssl.so.3"]) }
        #expect(error?.description.contains("/nowhere/libssl.so.3") == true)
        #expect(error?.description.contains("Install it") == true)
    }
}
