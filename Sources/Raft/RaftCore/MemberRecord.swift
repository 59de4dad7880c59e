/// A member's addresses and data directory. The core does not use the addresses.
package struct MemberRecord: Hashable, Sendable {
    package let id: NodeID
    /// `host:port` for the other servers. Empty if unknown. At most 255 bytes of UTF-8.
    package var peerAddress: String
    /// `host:port` for clients. Empty if unknown. At most 255 bytes of UTF-8.
    package var clientAddress: String
    /// A random number from when the data directory was created (rule P28). Nil if unknown.
    package var incarnation: UInt64?
    /// The leader promotes this learner as soon as it has caught up. No effect for a voter.
    ///
    /// In an introduction: the sender is a joiner that a leader takes for a founder.
    package var isToBePromoted: Bool

    package init(
        _ id: NodeID,
        peerAddress: String = "",
        clientAddress: String = "",
        incarnation: UInt64? = nil,
        isToBePromoted: Bool = false
    ) {
        precondition(
            max(peerAddress.utf8.count, clientAddress.utf8.count) <= Self.maximumAddressBytes,
            "an address of \(id) is too long"
        )
        self.id = id
        self.peerAddress = peerAddress
        self.clientAddress = clientAddress
        self.incarnation = incarnation
        self.isToBePromoted = isToBePromoted
    }

    package static let maximumAddressBytes = 255
}

// MARK: - Bytes

extension MemberRecord {
    /// Little endian: id (8 bytes), flags (1; bit 0: the incarnation is known, bit 1: to be promoted), incarnation (8),
    /// then for each address its length (1) and its bytes.
    package func encode(into bytes: inout [UInt8]) {
        withUnsafeBytes(of: id.rawValue.littleEndian) { bytes.append(contentsOf: $0) }
        bytes.append((incarnation == nil ? 0 : 1) | (isToBePromoted ? 2 : 0))
        withUnsafeBytes(of: (incarnation ?? 0).littleEndian) { bytes.append(contentsOf: $0) }
        for address in [peerAddress, clientAddress] {
            bytes.append(UInt8(address.utf8.count))
            bytes.append(contentsOf: address.utf8)
        }
    }

    /// Reads a record and removes it from the front of `bytes`. Nil if `encode` did not write it.
    package init?(takingFrom bytes: inout ArraySlice<UInt8>) {
        guard bytes.count >= 19 else { return nil }
        func word(_ offset: Int) -> UInt64 {
            (0..<8).reduce(0) { $0 | UInt64(bytes[bytes.startIndex + offset + $1]) << (8 * UInt64($1)) }
        }
        let flags = bytes[bytes.startIndex + 8]
        let id = NodeID(word(0))
        let incarnation = word(9)
        guard flags <= 3, flags & 1 == 1 || incarnation == 0 else { return nil }
        bytes = bytes.dropFirst(17)
        guard let peer = Self.takeAddress(&bytes), let client = Self.takeAddress(&bytes) else { return nil }
        self.init(
            id,
            peerAddress: peer,
            clientAddress: client,
            incarnation: flags & 1 == 1 ? incarnation : nil,
            isToBePromoted: flags & 2 == 2
        )
    }

    private static func takeAddress(_ bytes: inout ArraySlice<UInt8>) -> String? {
        guard let size = bytes.first, bytes.count > Int(size) else { return nil }
        defer { bytes = bytes.dropFirst(1 + Int(size)) }
        return String(validating: bytes.dropFirst().prefix(Int(size)), as: UTF8.self)
    }
}
