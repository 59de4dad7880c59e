import ConclaveTestSupport
import Testing

@testable import ConclaveNet

@Suite("Whether a link offers TLS", .admitted(.alone)) struct TLSOfferTests {
    private let decline = LinkFailure.refusedByPeer(.encryptionMissing)

    @Test("a link that requires encryption never falls back")
    func required() {
        var offer = EncryptionOffer(.required)
        #expect([decline, .encryption(.unanswered)].map { offer.fallsBack(after: $0) } == [false, false])
        #expect(offer.usesTLS)
    }

    @Test("a link that prefers encryption falls back only if the peer declines")
    func preferred() {
        var offer = EncryptionOffer(.preferred)
        let others: [LinkFailure] = [
            .timeout, .closed, .refusedByPeer(.wrongSecret), .encryption(.handshake("bad")), .encryption(.unanswered),
        ]
        for failure in others { #expect([offer.fallsBack(after: failure), offer.usesTLS] == [false, true]) }
        for _ in 0..<2 {
            let steps = [
                offer.usesTLS, offer.fallsBack(after: decline), offer.usesTLS, offer.fallsBack(after: decline),
            ]
            #expect(steps == [true, true, false, false])
            offer.reset()
        }
    }
}
