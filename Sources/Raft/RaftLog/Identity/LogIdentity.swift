package import RaftCore

/// The id that a cluster's owner has chosen, such as the hash of its name. Unrelated clusters may have the same id.
package struct ClusterID: Hashable, Sendable, CustomStringConvertible {
    package let high: UInt64
    package let low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    package init(_ number: UInt128) {
        self.init(high: UInt64(truncatingIfNeeded: number >> 64), low: UInt64(truncatingIfNeeded: number))
    }

    /// Returns nil unless the text is exactly 32 hexadecimal digits.
    package init?(hex: String) {
        guard hex.utf8.count == 32, hex.utf8.allSatisfy(isHexadecimal), let number = UInt128(hex, radix: 16) else {
            return nil
        }
        self.init(number)
    }

    package static func random() -> ClusterID { ClusterID(.random(in: .min ... .max)) }

    package var number: UInt128 { UInt128(high) << 64 | UInt128(low) }

    /// 32 lower-case hexadecimal digits.
    package var description: String { hexadecimal(high) + hexadecimal(low) }
}

/// The owner of a log, as stated in every segment's header.
package struct LogIdentity: Hashable, Sendable {
    package var cluster: ClusterID
    package var node: NodeID
    /// Chosen at random when the data directory is created. A server whose disk was wiped gets another one, so it
    /// cannot pass for the server that acknowledged entries under the same id (rule P28).
    package var incarnation: UInt64

    package init(cluster: ClusterID, node: NodeID, incarnation: UInt64) {
        self.cluster = cluster
        self.node = node
        self.incarnation = incarnation
    }
}

private func isHexadecimal(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "a")...UInt8(ascii: "f"),
        UInt8(ascii: "A")...UInt8(ascii: "F"):
        true
    default: false
    }
}

/// 16 lower-case hexadecimal digits.
func hexadecimal(_ value: UInt64) -> String {
    let digits = String(value, radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
}
