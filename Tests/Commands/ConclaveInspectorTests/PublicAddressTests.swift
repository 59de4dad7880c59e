import ConclaveHTTP
import ConclaveNet
import ConclaveTestSupport
import Testing

@Suite("The inspector's public address", .admitted(.computing))
struct PublicAddressTests {
    @Test("an address takes the form in which browsers name it")
    func forms() {
        let cases = [
            "HTTPS://Ops.Example.org:443": "https://ops.example.org/", "http://[::1]/a/B": "http://[::1]/a/B/",
            "http://10.0.0.1:443/a/": "http://10.0.0.1:443/a/", "https://[::1]:80/": "https://[::1]:80/",
        ]
        for (text, expected) in cases { #expect(PublicAddress(text)?.description == expected) }
        let malformed = [
            "", "a.test", "ftp://a.test", "http://", "http:///a", "http://me@a.test", "http://a.test:0", "http://a:",
            "http://a.test/?b", "http://a.test/#b", "http://a.test//", "http://a.test/../b", "http://ä.test",
            "http://a.test/b\r\nc", "http://a.test/" + String(repeating: "b", count: 1024),
        ]
        for text in malformed { #expect(PublicAddress(text) == nil, "\(text)") }
    }

    @Test("a damaged address is refused, or reads back as itself")
    func garbage() {
        var random = TestRandom.seeded()
        let sample = Array("https://[::1]:8443/shop/ops.v2/".utf8)
        for _ in 0..<testSize(quick: 2000, full: 20_000) {
            var bytes = sample
            for _ in 0...random.below(3) {
                let place = random.below(bytes.count)
                let noise = random.below(3) == 0 ? random.bytes(random.below(3)) : [sample[random.below(sample.count)]]
                bytes.replaceSubrange(place..<place + random.below(2), with: noise)
            }
            guard let address = PublicAddress(String(decoding: bytes, as: UTF8.self)) else { continue }
            #expect(PublicAddress(address.description) == address)
        }
    }
}
