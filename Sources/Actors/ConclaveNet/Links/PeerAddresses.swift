/// Decides which address a link tries next, and when it looks up its peer's name. A pure value.
///
/// Each attempt to connect starts a lookup, unless one is running. The attempt does not wait for it if an earlier
/// lookup found addresses, and a failed lookup keeps them. So a slow or dead name server does not separate peers that
/// have not moved. Until a lookup succeeds, the link also tries the host from which the peer has connected.
package struct PeerAddresses: Sendable {
    package enum Step: Equatable, Sendable {
        /// The lookup changes nothing for the attempt in progress.
        case proceed
        /// Unless the link is connected, try `current` now.
        case connect
        /// No address is known.
        case fail(UnresolvedName)
    }

    package let peer: HostAddress
    /// In the order in which to try them.
    private var known: [SocketAddress] = []
    private var isLookingUp = false
    /// Whether the last lookup that has ended was successful.
    private var isResolved = false
    /// The one of `known` that no lookup has returned.
    private var observed: SocketAddress?

    package init(of peer: HostAddress) {
        self.peer = peer
        if let address = peer.numeric { known.append(address) }
    }

    /// The address to try. Nil until a lookup has succeeded.
    package var current: SocketAddress? { known.first }

    /// Whether the caller must start a lookup, and pass its result to `resolved`.
    package mutating func beginLookup() -> Bool {
        guard peer.numeric == nil, !isLookingUp else { return false }
        isLookingUp = true
        return true
    }

    /// The peer has connected from `source`, and has proved who it is.
    package mutating func peerConnected(from source: SocketAddress) {
        let address = source.with(port: peer.port)
        guard peer.numeric == nil, !isResolved, !known.contains(address) else { return }
        known.removeAll { $0 == observed }
        known.insert(address, at: 0)
        observed = address
    }

    /// An attempt ended before the link was up, so the next address gets its turn.
    package mutating func attemptFailed() {
        if !known.isEmpty { known.append(known.removeFirst()) }
    }

    package mutating func resolved(_ name: HostAddress, _ resolution: Resolution) -> Step {
        // The peer had another name when this lookup began.
        guard name == peer else { return .proceed }
        isLookingUp = false
        switch resolution {
        case .failure(let failure):
            isResolved = false
            return known.isEmpty ? .fail(failure) : .proceed
        case .success(let found):
            isResolved = true
            observed = nil
            // Name servers shuffle their answers. Keeping the order gives each address its turn.
            let before = current
            known = known.filter(found.contains) + found.filter { !known.contains($0) }
            return current == before ? .proceed : .connect
        }
    }
}
