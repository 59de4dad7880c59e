package import ConclaveProgram

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

package enum OpenFiles {
    /// Maximum concurrent connections on the peer port.
    static let peerConnections = 64
    /// Descriptors reserved for peer connections, the page, the log, snapshots, and refusing a client.
    static let reserved = 2 * peerConnections + PageServer.maximumConnections + 64

    /// Raises the soft limit of open files as far as clients need it and the hard limit allows.
    /// - Returns: the possible number of clients, at most `wanted`.
    /// - Throws: if the limit leaves no room for any client.
    package static func makeRoom(forClients wanted: Int) throws(CommandFailure) -> Int {
        #if canImport(Glibc)
            let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        #else
            let resource = RLIMIT_NOFILE
        #endif
        var limit = rlimit()
        guard getrlimit(resource, &limit) == 0 else { return wanted }
        let needed = rlim_t(wanted + reserved)
        if limit.rlim_cur < needed {
            var raised = limit
            raised.rlim_cur = min(needed, limit.rlim_max)
            if setrlimit(resource, &raised) == 0 { limit = raised }
            #if canImport(Darwin)
                // macOS may refuse more than `OPEN_MAX`, whatever the hard limit is.
                raised.rlim_cur = min(raised.rlim_cur, rlim_t(OPEN_MAX))
                if raised.rlim_cur > limit.rlim_cur, setrlimit(resource, &raised) == 0 { limit = raised }
            #endif
        }
        let room = Int(clamping: limit.rlim_cur) - reserved
        guard room > 0 else {
            throw CommandFailure(
                code: .unavailable,
                message: "this process may open only \(limit.rlim_cur) files, and a server needs more than "
                    + "\(reserved): raise the limit with `ulimit -Hn`"
            )
        }
        return min(wanted, room)
    }
}
