/// Decides which address a link tries next, and when it looks up its peer's name. A pure value.
///
/// Each attempt to connect starts a lookup, unless one is running. The attempt does not wait for it if an earlier
/// lookup found addresses, and a failed lookup keeps them. So a slow or dead name server does not separate peers that
/// have not moved.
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
    private var known: [SocketAddress]
    private var isLookingUp = false

    package init(of peer: HostAddress) {
        self.peer = peer
        known = peer.numeric.map { [$0] } ?? []
    }

    /// The address to try. Nil until a lookup has succeeded.
    package var current: SocketAddress? { known.first }

    /// Whether the caller must start a lookup, and pass its result to `resolved`.
    package mutating func beginLookup() -> Bool {
        guard peer.numeric == nil, !isLookingUp else { return false }
        isLookingUp = true
        return true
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
        case .failure(let failure): return known.isEmpty ? .fail(failure) : .proceed
        case .success(let found):
            // Name servers shuffle their answers. Keeping the order gives each address its turn.
            let before = current
            known = known.filter(found.contains) + found.filter { !known.contains($0) }
            return current == before ? .proceed : .connect
        }
    }
}
