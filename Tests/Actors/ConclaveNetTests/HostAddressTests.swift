import ConclaveNet
import ConclaveTestSupport
import Testing

@Suite("Host names", .admitted(.alone))
struct HostAddressTests {
    private let failure = UnresolvedName(host: "a.test", reason: "no such name")

    private func addresses(_ ports: UInt16...) -> Resolution { .success(ports.map { .loopback(port: $0) }) }

    @Test("names and numeric addresses are read, and printed in one spelling")
    func spelling() throws {
        let cases = [
            ("DB-1.Example.test:7101", "db-1.example.test:7101"), ("a.test.:1", "a.test.:1"), ("3f_a:1", "3f_a:1"),
            ("10.0.0.1:1", "10.0.0.1:1"), ("[FD00:0::1]:1", "[fd00::1]:1"), ("LocalHost:1", "127.0.0.1:1"),
        ]
        for (text, expected) in cases { #expect(try HostAddress(text).description == expected) }
    }

    @Test("what is neither a name nor an address is refused")
    func refusals() {
        let hosts = [
            "", ".", "a..b", "-a", "a b", "a/b", "a\n", "ä", "10.0.0.256", "10.1", "0x7f000001", "[a]", "::1",
            "10.0.0.1\0x", String(repeating: "a", count: 64),
        ]
        for host in hosts { #expect(throws: SocketAddressError.self, "\(host)") { try HostAddress("\(host):1") } }
    }

    @Test("the longest address has 255 bytes")
    func longest() throws {
        let text = String(repeating: "a.", count: 124) + "a:65535"
        #expect(try HostAddress(text).description.utf8.count == 255)
        #expect(throws: SocketAddressError.self) { try HostAddress("a" + text) }
    }

    @Test("garbage is refused, or read again from its own description")
    func garbage() throws {
        var random = TestRandom.seeded()
        let pieces = ["a", "Z", "0", "1", "0x", ".", "-", ":", "::", "[", "]", "\0", "\u{301}", " ", "127.0.0.1", "%"]
        for _ in 0..<5_000 {
            let text = (0..<Int.random(in: 0...6, using: &random)).map { _ in pieces.randomElement(using: &random)! }
            guard let address = try? HostAddress(text.joined() + ":1") else { continue }
            #expect(try HostAddress(address.description) == address)
        }
    }

    @Test("a link runs one lookup at a time, and none for a numeric address")
    func lookups() throws {
        var numeric = PeerAddresses(of: .loopback(port: 1))
        var named = PeerAddresses(of: try HostAddress("a.test:1"))
        let begun = [numeric.beginLookup(), named.beginLookup(), named.beginLookup()]
        #expect(begun.map { $0?.name } == [nil, named.peer, nil])
        #expect(named.resolved(try #require(begun[1]), .failure(failure)) == .fail(failure))
        let isBegunAgain = named.beginLookup() != nil
        #expect(isBegunAgain)
    }

    @Test("a fresh start forgets all addresses, and the lookup that is running", arguments: ["a.test:1", "b.test:1"])
    func freshStart(name: String) throws {
        var named = PeerAddresses(of: try HostAddress("a.test:1"))
        #expect(try named.lookUp(addresses(1)) == .connect)
        let earlier = named.beginLookup()
        named.startAfresh(at: try HostAddress(name))
        #expect(named.resolved(try #require(earlier), addresses(1)) == .proceed)
        #expect(named.current == nil)
        #expect(try named.lookUp(addresses(2)) == .connect)
    }

    @Test("addresses take turns, survive a failed lookup, and go when the name moves")
    func turns() throws {
        var named = PeerAddresses(of: try HostAddress("a.test:1"))
        var tried: [UInt16?] = []
        var steps: [PeerAddresses.Step] = []
        for answer in [addresses(1, 2, 3), addresses(1, 3, 2), .failure(failure), addresses(2, 1, 3), addresses(4)] {
            steps.append(try named.lookUp(answer))
            tried.append(named.current?.port)
            named.attemptFailed()
        }
        #expect(tried == [1, 2, 3, 1, 4])
        #expect(steps == [.connect, .proceed, .proceed, .proceed, .connect])
    }

    @Test("until a lookup succeeds, a link tries the host from which its peer has connected")
    func observedAddress() throws {
        var named = PeerAddresses(of: try HostAddress("a.test:1"))
        #expect(try named.lookUp(.failure(failure)) == .fail(failure))
        named.peerConnected(from: .loopback(port: 50_000))
        #expect(named.current == .loopback(port: 1))
        #expect(try named.lookUp(.failure(failure)) == .proceed)
        #expect(try named.lookUp(addresses(2)) == .connect)
        named.peerConnected(from: .loopback(port: 50_000))
        #expect(named.current == .loopback(port: 2))
    }
}

extension PeerAddresses {
    fileprivate mutating func lookUp(_ answer: Resolution) throws -> Step {
        let lookup = beginLookup()
        return resolved(try #require(lookup), answer)
    }
}
