import ConclaveNet
import ConclaveTestSupport
import Testing

@Suite("Greetings of links", .admitted(.alone))
struct GreetingTests {
    private static let tooBusy = LinkRefusal(9, "too busy")
    private static let hello = Greeting([1, 2, 3], refusals: [tooBusy])

    private static func decode(_ bytes: [UInt8], _ own: Greeting = hello) throws(LinkRefusal) -> Greeting.Received? {
        let result = bytes.withUnsafeBytes { memory -> Result<Greeting.Received?, LinkRefusal> in
            Result { () throws(LinkRefusal) in try own.decode(memory) }
        }
        return try result.get()
    }

    private static func versions(_ range: ClosedRange<UInt16>) -> ClosedRange<ProtocolVersion> {
        ProtocolVersion(rawValue: range.lowerBound)...ProtocolVersion(rawValue: range.upperBound)
    }

    @Test("a greeting is read as it was written, with and without a refusal")
    func roundTrip() throws {
        #expect(Self.hello.encode() == Array("CONCLAVE".utf8) + [9, 0, 0, 0, 9, 0, 0, 0, 1, 2, 3])
        for refusal in [nil, .badMagic, .version, .other, Self.tooBusy] as [LinkRefusal?] {
            let received = try #require(try Self.decode(Self.hello.encode(refusal: refusal)))
            #expect(received.introduction == [1, 2, 3] && received.versions == ProtocolVersion.spoken)
            #expect(received.refusal == refusal)
        }
    }

    @Test("an incomplete greeting is not read, and bytes after a greeting are ignored")
    func incomplete() throws {
        let bytes = Self.hello.encode()
        for count in 0..<bytes.count { #expect(try Self.decode(Array(bytes[..<count])) == nil) }
        #expect(try Self.decode(bytes + [1, 2, 3])?.introduction == [1, 2, 3])
    }

    @Test("another program is recognised by its first different byte")
    func badMagic() {
        #expect(throws: LinkRefusal.badMagic) { try Self.decode(Array("*1\r\n$4\r\nPING\r\n".utf8)) }
        #expect(throws: LinkRefusal.badMagic) { try Self.decode([0]) }
        #expect(throws: LinkRefusal.badMagic) { try Self.decode(Array("CONCLAVX".utf8)) }
    }

    @Test("a greeting is read if the two ranges have a version in common")
    func commonVersion() throws {
        for versions in [3...9, 9...9, 9...10] as [ClosedRange<UInt16>] {
            let other = Greeting([1, 2, 3], versions: Self.versions(versions))
            #expect(try Self.decode(other.encode())?.versions == other.versions)
        }
    }

    @Test("without a common version a greeting is refused before the rest is read")
    func version() {
        for versions in [3...8, 98...99] as [ClosedRange<UInt16>] {
            let other = Greeting([1, 2, 3], versions: Self.versions(versions))
            #expect(throws: LinkRefusal.version) { try Self.decode(Array(other.encode()[..<14])) }
        }
    }

    @Test("an unknown verdict is a refusal")
    func unknownVerdict() throws {
        var bytes = Self.hello.encode()
        bytes[10] = 99
        #expect(try Self.decode(bytes)?.refusal == .other)
    }

    @Test("garbage is refused or incomplete")
    func garbage() {
        var generator = TestRandom.seeded()
        for _ in 0..<5_000 {
            var bytes = Self.hello.encode()
            for _ in 0..<Int.random(in: 1...4, using: &generator) {
                bytes[Int.random(in: bytes.indices, using: &generator)] = UInt8.random(
                    in: .min ... .max,
                    using: &generator
                )
            }
            let count = Int.random(in: 0...bytes.count, using: &generator)
            if let received = try? Self.decode(Array(bytes[..<count])) {
                #expect(received.versions.overlaps(ProtocolVersion.spoken))
                #expect(count == Self.hello.sizeBytes)
            }
        }
    }
}
