#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

/// The address of a socket, as the kernel stores it.
package struct KernelAddress {
    package struct LookupFailure: Error { package let reason: String }

    // SAFETY: `sockaddr_storage` is large enough and aligned for any address. Its family says which one it holds.
    private var storage = sockaddr_storage()
    private var size = socklen_t(MemoryLayout<sockaddr_storage>.size)

    package init(_ ip: IPAddress, port: UInt16) {
        if ip.isIPv6 {
            var address = sockaddr_in6()
            address.sin6_family = sa_family_t(AF_INET6)
            address.sin6_port = port.bigEndian
            address.sin6_addr = ip.v6
            self = withUnsafeBytes(of: address, Self.init(copying:))
        } else {
            var address = sockaddr_in()
            address.sin_family = sa_family_t(AF_INET)
            address.sin_port = port.bigEndian
            address.sin_addr = ip.v4
            self = withUnsafeBytes(of: address, Self.init(copying:))
        }
    }

    /// Nil if the address is neither IPv4 nor IPv6.
    package var parts: (ip: IPAddress, port: UInt16)? {
        switch family {
        case AF_INET:
            let address = withUnsafeBytes(of: storage) { $0.loadUnaligned(as: sockaddr_in.self) }
            return (IPAddress(address.sin_addr), UInt16(bigEndian: address.sin_port))
        case AF_INET6:
            let address = withUnsafeBytes(of: storage) { $0.loadUnaligned(as: sockaddr_in6.self) }
            return (IPAddress(address.sin6_addr), UInt16(bigEndian: address.sin6_port))
        default:
            return nil
        }
    }

    /// Asks the system's resolver for the TCP addresses of a host. May block for many seconds.
    package static func lookUp(host: String, port: UInt16) throws(LookupFailure) -> [KernelAddress] {
        var hints = addrinfo()
        hints.ai_family = AF_UNSPEC
        hints.ai_socktype = streamSocketType
        var list: UnsafeMutablePointer<addrinfo>?
        let code = getaddrinfo(host, port == 0 ? nil : String(port), &hints, &list)
        guard code == 0, let list else { throw LookupFailure(reason: String(cString: gai_strerror(code))) }
        defer { freeaddrinfo(list) }
        return sequence(first: list, next: \.pointee.ai_next).map {
            // SAFETY: `ai_addr` has `ai_addrlen` bytes until `freeaddrinfo`.
            KernelAddress(copying: UnsafeRawBufferPointer(start: $0.pointee.ai_addr, count: Int($0.pointee.ai_addrlen)))
        }
    }

    var family: Int32 { Int32(storage.ss_family) }

    /// Lets a system call fill in the address.
    init(from call: (UnsafeMutablePointer<sockaddr>, inout socklen_t) -> Int32) throws(Errno) {
        var size = size
        try checked {
            withUnsafeMutablePointer(to: &storage) {
                $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { call($0, &size) }
            }
        }
        self.size = size
    }

    func pass(to call: (UnsafePointer<sockaddr>, socklen_t) -> Int32) throws(Errno) {
        try checked {
            withUnsafePointer(to: storage) { $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { call($0, size) } }
        }
    }

    private init(copying bytes: UnsafeRawBufferPointer) {
        withUnsafeMutableBytes(of: &storage) { $0.copyMemory(from: bytes) }
        size = socklen_t(bytes.count)
        #if !os(Linux)
            storage.ss_len = UInt8(bytes.count)
        #endif
    }
}
