import ConclaveNet
import ConclaveTestSupport
import Testing

@Suite("Secrets", .admitted(.alone)) struct SecretTests {
    private func hex(_ bytes: [UInt8]) -> String { bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined() }
    private func bytes(_ byte: UInt8, _ count: Int) -> [UInt8] { [UInt8](repeating: byte, count: count) }
    private func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

    @Test("SHA-256 gives the digests that NIST publishes for FIPS 180-4")
    func digests() {
        let cases: [([UInt8], String)] = [
            ([], "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
            (bytes("abc"), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
            (
                bytes("abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq"),
                "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1"
            ),
            (bytes(0x61, 1_000_000), "cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0"),
        ]
        for (message, digest) in cases { #expect(hex(SHA256.hash(message)) == digest) }
    }

    @Test("messages and keys of every length up to 200 agree with Python's hmac")
    func lengths() {
        let all = (0...200).flatMap { SHA256.hmac(bytes(1, $0), key: bytes(2, $0)) }
        #expect(hex(SHA256.hash(all)) == "1bf5b388f33e6a695ece769c179e00c4c7a7307092d4bfd6d2ae99e0879a938c")
    }

    @Test("HMAC passes the seven test cases of RFC 4231")
    func codes() {
        let long =
            "This is a test using a larger than block-size key and a larger than block-size data. "
            + "The key needs to be hashed before being used by the HMAC algorithm."
        let cases: [([UInt8], [UInt8], String)] = [
            (bytes(0x0B, 20), bytes("Hi There"), "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7"),
            (
                bytes("Jefe"), bytes("what do ya want for nothing?"),
                "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"
            ),
            (bytes(0xAA, 20), bytes(0xDD, 50), "773ea91e36800e46854db8ebd09181a72959098b3ef8c122d9635514ced565fe"),
            (Array(1...25), bytes(0xCD, 50), "82558a389a443c0ea4cc819899f2083a85f0faa3e578f8077a2e3ff46729665b"),
            (bytes(0x0C, 20), bytes("Test With Truncation"), "a3b6167473100ee06e0c796c2955552b"),
            (
                bytes(0xAA, 131), bytes("Test Using Larger Than Block-Size Key - Hash Key First"),
                "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54"
            ),
            (bytes(0xAA, 131), bytes(long), "9b09ffa71b942fcb27635fbcd5b0e944bfdc63644f0713938a7f51535c3a35e2"),
        ]
        for (key, message, code) in cases { #expect(hex(SHA256.hmac(message, key: key)).hasPrefix(code)) }
    }

    @Test("a secret matches only itself, and does not print its bytes")
    func secret() {
        let secret = Secret("sesame".utf8)
        let matching = ["", "sesam", "sesame", "sesame\0", "Sesame"].filter { secret.matches($0.utf8) }
        #expect(matching == ["sesame"])
        var text = "\(secret) \([secret]) "
        dump(secret, to: &text)
        #expect(text == "<secret> [<secret>] - <secret>\n")
    }
}

@Suite("The exchange of proofs", .admitted(.alone)) struct SecretExchangeTests {
    private func side(_ side: SecretExchange.Side, secret: String = "s", to name: String = "1") -> SecretExchange {
        SecretExchange(side, .init(Secret(secret.utf8), acceptingSide: name)) { .random(in: .min ... .max) }
    }

    /// Delivers one byte at a time, and returns the answer.
    private func deliver(_ bytes: [UInt8], to exchange: inout SecretExchange) throws -> [UInt8] {
        var queue = ByteQueue()
        var answer: [UInt8] = []
        for byte in bytes {
            queue.append(byte)
            answer += try exchange.receive(&queue)
        }
        return answer
    }

    /// Returns the four messages. `tamper` gets those so far, and may change the last one.
    private func run(accepting: SecretExchange? = nil, tamper: (inout [[UInt8]]) -> Void = { _ in }) throws -> [[UInt8]]
    {
        var sides = [accepting ?? side(.accepting), side(.connecting)]
        var messages = [sides[1].challenge]
        for step in 0..<4 {
            tamper(&messages)
            messages.append(try deliver(messages[step], to: &sides[step % 2]))
            #expect(sides[step % 2].isProven == (step >= 2))
        }
        return messages.dropLast()
    }

    @Test("only the intended side with the same secret accepts a proof")
    func terms() throws {
        _ = try run()
        #expect(throws: LinkRefusal.wrongSecret) { try run(accepting: side(.accepting, secret: "t")) }
        #expect(throws: LinkRefusal.wrongRecipient) { try run(accepting: side(.accepting, to: "2")) }
        #expect(throws: LinkRefusal.wrongSecret) {
            try run(accepting: side(.accepting, to: "2")) {
                if $0.count == 3 { $0[2].replaceSubrange(8..<40, with: SHA256.hash("2".utf8)) }
            }
        }
    }

    @Test("neither side accepts a recorded exchange")
    func replay() throws {
        let recorded = try run()
        var accepting = side(.accepting)
        var connecting = side(.connecting)
        #expect(throws: LinkRefusal.wrongSecret) { try deliver(recorded[0] + recorded[2], to: &accepting) }
        #expect(throws: LinkRefusal.wrongSecret) { try deliver(recorded[1] + recorded[3], to: &connecting) }
    }

    @Test("the connecting side refuses its own nonce and proof")
    func reflection() throws {
        var connecting = side(.connecting)
        let proof = try deliver(connecting.challenge, to: &connecting).suffix(32)
        #expect(throws: LinkRefusal.wrongSecret) { try deliver(SecretExchange.magic + proof, to: &connecting) }
    }

    @Test("a changed byte in any message ends the exchange")
    func garbage() {
        var random = TestRandom.seeded()
        for _ in 0..<200 {
            let step = random.below(4)
            #expect(throws: LinkRefusal.self) {
                try run { messages in
                    guard messages.count == step + 1 else { return }
                    let place = random.below(messages[step].count)
                    messages[step][place] ^= UInt8.random(in: 1...255, using: &random)
                }
            }
        }
    }
}
