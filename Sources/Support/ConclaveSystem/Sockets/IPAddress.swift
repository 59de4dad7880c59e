#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

package struct IPAddress: Hashable, Sendable {
    /// The address, big endian, right-aligned in 128 bits. Invariant: `high` is zero for IPv4.
    package let high: UInt64
    package let low: UInt64
    package let isIPv6: Bool

    package static var loopback: IPAddress { IPAddress(high: 0, low: 0x7F00_0001, isIPv6: false) }
    package static var loopbackIPv6: IPAddress { IPAddress(high: 0, low: 1, isIPv6: true) }
}

extension IPAddress {
    /// Parses `127.0.0.1` or `::1`.
    package init?(_ text: String) {
        var v4 = in_addr()
        var v6 = in6_addr()
        if inet_pton(AF_INET, text, &v4) == 1 {
            self.init(v4)
        } else if inet_pton(AF_INET6, text, &v6) == 1 {
            self.init(v6)
        } else {
            return nil
        }
    }

    package var text: String {
        var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
        if isIPv6 {
            var address = v6
            inet_ntop(AF_INET6, &address, &text, socklen_t(text.count))
        } else {
            var address = v4
            inet_ntop(AF_INET, &address, &text, socklen_t(text.count))
        }
        return text.withUnsafeBytes(String.init(zeroTerminated:))
    }

    init(_ address: in_addr) { self.init(high: 0, low: UInt64(UInt32(bigEndian: address.s_addr)), isIPv6: false) }

    init(_ address: in6_addr) {
        // SAFETY: the structure has exactly 16 bytes.
        let (high, low) = withUnsafeBytes(of: address) { $0.loadUnaligned(as: (UInt64, UInt64).self) }
        self.init(high: UInt64(bigEndian: high), low: UInt64(bigEndian: low), isIPv6: true)
    }

    var v4: in_addr { in_addr(s_addr: UInt32(truncatingIfNeeded: low).bigEndian) }

    // SAFETY: as in `init`.
    var v6: in6_addr { withUnsafeBytes(of: (high.bigEndian, low.bigEndian)) { $0.loadUnaligned(as: in6_addr.self) } }
}
