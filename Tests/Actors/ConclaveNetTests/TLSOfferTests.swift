import ConclaveTestSupport
import Testing

@testable import ConclaveNet

@Suite("Whether a link offers TLS", .admitted(.alone)) struct TLSOfferTests {
    private let declines: [LinkFailure] = [.refusedByPeer(.encryptionMissing), .encryption(.unanswered)]

    @Test("a link that requires encryption never falls back")
    func required() {
        var offer = EncryptionOffer(.required)
        #expect(declines.map { offer.fallsBack(after: $0) } == [false, false])
        #expect(offer.usesTLS)
    }

    @Test("a link that prefers encryption falls back only if the peer declines")
    func preferred() {
        var offer = EncryptionOffer(.preferred)
        let others: [LinkFailure] = [.timeout, .closed, .refusedByPeer(.wrongSecret), .encryption(.handshake("bad"))]
        #expect(others.map { offer.fallsBack(after: $0) } == [false, false, false, false])
        for failure in declines {
            let steps = [
                offer.usesTLS, offer.fallsBack(after: failure), offer.usesTLS, offer.fallsBack(after: failure),
            ]
            #expect(steps == [true, true, false, false])
            offer.reset()
        }
    }

    @Test("after a closed connection, a new server gets one more offer of TLS")
    func accident() {
        var offer = EncryptionOffer(.preferred)
        _ = offer.fallsBack(after: .encryption(.unanswered))
        let first = [offer.triesAgain(with: .v6), offer.triesAgain(with: .v7), offer.usesTLS]
        #expect(first == [false, true, true])
        let second = [offer.fallsBack(after: .encryption(.unanswered)), offer.triesAgain(with: .v7), offer.usesTLS]
        #expect(second == [true, false, false])
    }
}
