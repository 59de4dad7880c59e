import Foundation

/// Returns a free port. On Linux, a socket that does not listen keeps other programs from getting it by chance.
///
/// - Parameter elsewhere: finds the port on other systems.
public func reservePort(elsewhere: () throws -> UInt16) throws -> UInt16 {
    #if os(Linux)
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var address = sockaddr_in()
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        var isOn = Int32(1)
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = INADDR_LOOPBACK.bigEndian
        let isBound = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, size) == 0 && getsockname(descriptor, $0, &size) == 0
            }
        }
        // The server may then listen at the same port.
        guard isBound, setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, 4) == 0 else {
            throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EIO)
        }
        return UInt16(bigEndian: address.sin_port)
    #else
        return try elsewhere()
    #endif
}
