/// The first message that this side of a link sends, after the `SecretExchange` if there is one.
///
/// All integers are little endian: magic (8 bytes), oldest protocol version that the sender speaks (2), verdict (2),
/// newest such version (2), zero (2), and an introduction, whose size and meaning the owner of the link defines.
///
/// The connecting side speaks first, with verdict 0. The accepting side answers. If it refuses, the verdict is the
/// reason, and it closes. If the connecting side refuses the answer, it says so with a second greeting, and closes.
package struct Greeting: Sendable {
    package static let headerSizeBytes = 16
    /// "CONCLAVE", the first bytes of a link.
    private static let magic: UInt64 = 0x4556_414C_434E_4F43

    package struct Received: Hashable, Sendable {
        package var versions: ClosedRange<ProtocolVersion>
        package var introduction: [UInt8]
        /// Why the sender refuses the link. Nil if it does not.
        package var refusal: LinkRefusal?
    }

    package var versions: ClosedRange<ProtocolVersion>
    /// Identifies this side. The other side's introduction must have the same size.
    package var introduction: [UInt8]
    /// The refusal reasons that the link's owner defines. Used to decode a received verdict.
    package var refusals: [LinkRefusal]

    package init(
        _ introduction: [UInt8],
        versions: ClosedRange<ProtocolVersion> = ProtocolVersion.spoken,
        refusals: [LinkRefusal] = []
    ) {
        self.introduction = introduction
        self.versions = versions
        self.refusals = refusals
    }

    package var sizeBytes: Int { Self.headerSizeBytes + introduction.count }

    /// This greeting with an introduction of zeros, for refusing a peer that has not authenticated.
    var anonymous: Greeting { Greeting([UInt8](repeating: 0, count: introduction.count), versions: versions) }
}

/// The reason why one side refuses a link.
package struct LinkRefusal: Error, Hashable, Sendable, CustomStringConvertible {
    /// The verdict on the wire. The owner of a link uses 3 to 0xFEFF.
    package let code: UInt16
    package let description: String

    package init(_ code: UInt16, _ description: String) {
        self.code = code
        self.description = description
    }

    /// The first bytes are not a greeting.
    package static let badMagic = LinkRefusal(
        1,
        "not a Conclave handshake: does another program use this port?"
    )
    package static let version = LinkRefusal(
        2,
        "the servers have no protocol version in common: upgrade the older server, one release at a time. "
            + "Or stop all servers, and upgrade them together"
    )
    /// The other side refuses for a reason that this build does not know.
    package static let other = LinkRefusal(
        0xFFFF,
        "refused for a reason this build does not know: run the same build on all servers"
    )
}

// MARK: - Bytes

extension Greeting {
    /// Whether `bytes` begin like a greeting. Read as a frame length, the same four bytes would exceed a gigabyte.
    static func begins(_ bytes: UnsafeRawBufferPointer) -> Bool {
        bytes.count >= 4
            && UInt32(littleEndian: bytes.loadUnaligned(as: UInt32.self)) == UInt32(truncatingIfNeeded: magic)
    }

    package func encode(refusal: LinkRefusal? = nil) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: Self.headerSizeBytes)
        bytes.withUnsafeMutableBytes { memory in
            memory.storeBytes(of: Self.magic.littleEndian, toByteOffset: 0, as: UInt64.self)
            memory.storeBytes(of: versions.lowerBound.rawValue.littleEndian, toByteOffset: 8, as: UInt16.self)
            memory.storeBytes(of: (refusal?.code ?? 0).littleEndian, toByteOffset: 10, as: UInt16.self)
            memory.storeBytes(of: versions.upperBound.rawValue.littleEndian, toByteOffset: 12, as: UInt16.self)
        }
        return bytes + introduction
    }

    /// Reads the other side's greeting from the front of `bytes`. Nil if it has not all arrived.
    ///
    /// - Throws: `.badMagic` as soon as the bytes cannot become a greeting, even after a single byte. `.version` if
    ///   there is no common version, because then the rest may mean something else.
    package func decode(_ bytes: UnsafeRawBufferPointer) throws(LinkRefusal) -> Received? {
        for position in 0..<min(bytes.count, 8)
        where bytes[position] != UInt8(truncatingIfNeeded: Self.magic >> (8 * UInt64(position))) {
            throw .badMagic
        }
        guard bytes.count >= 14 else { return nil }
        func number(_ offset: Int) -> UInt16 {
            UInt16(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt16.self))
        }
        let oldest = ProtocolVersion(rawValue: number(8))
        let versions = oldest...max(oldest, ProtocolVersion(rawValue: number(12)))
        guard versions.overlaps(self.versions) else { throw .version }
        guard bytes.count >= sizeBytes else { return nil }
        return Received(
            versions: versions,
            introduction: [UInt8](bytes[Self.headerSizeBytes..<sizeBytes]),
            refusal: refusal(number(10))
        )
    }

    private func refusal(_ verdict: UInt16) -> LinkRefusal? {
        guard verdict != 0 else { return nil }
        return ([.badMagic, .version] + LinkRefusal.ofSecrets + refusals).first { $0.code == verdict } ?? .other
    }
}
