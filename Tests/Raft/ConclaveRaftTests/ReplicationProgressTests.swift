import ConclaveTestSupport
import Testing

@testable import ConclaveRaft

@Suite("The leader's report of its progress", .admitted(.computing))
struct ReplicationProgressTests {
    @Test("random bytes are refused, or are encoded again unchanged")
    func garbage() {
        var random = TestRandom.seeded()
        for _ in 0..<500 {
            let bytes = random.bytes(random.below(40))
            let isValid = !bytes.isEmpty && bytes.count.isMultiple(of: 8)
            #expect(ReplicationProgress(decoding: bytes)?.encoded == (isValid ? bytes : nil))
        }
    }
}
