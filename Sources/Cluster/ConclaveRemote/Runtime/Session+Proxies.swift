// Proxies and links. A session keeps its proxies, so that equal addresses give equal references.

import Conclave

extension Session {
    /// The usual case of `proxy(for:of:)`, which needs no whole address.
    func knownProxy(of export: UInt64, taking type: Any.Type) -> ActorHandle? {
        state.withLock { state in
            guard let first = state.proxies[export]?.first?.actor, first.messageType == type else { return nil }
            // A proxy that is only the end of a link takes `Never`.
            return type == Never.self ? nil : first
        }
    }

    /// Nil if the session is over. Without a type, the proxy is only good for links until it is resolved with one.
    func proxy(for address: RemoteAddress, of type: (any Encodable.Type)?) -> ActorHandle? {
        while true {
            let (found, known, isOpen) = state.withLock { state in
                let proxies = state.proxies[address.export] ?? []
                let match = proxies.first { type == nil || $0.outlet.type == nil || $0.outlet.type == type }
                if let match, let type, match.outlet.type == nil { match.outlet.bind(match.actor, to: type) }
                return (match?.actor, proxies, state.phase == .open)
            }
            if found != nil || !isOpen { return found }
            // Made outside the lock. If another thread changes the entry meanwhile, the next round looks again.
            let outlet = ProxyOutlet(known.first?.outlet.original ?? Original(address), self)
            let made = directory.makeProxy(outlet)
            if let type { outlet.bind(made, to: type) }
            let isAdded = update { state in
                let proxies = state.proxies[address.export] ?? []
                guard state.phase == .open, proxies.last?.outlet === known.last?.outlet else { return false }
                if proxies.isEmpty { post(.watch(export: address.export), .none, &state) }
                state.proxies[address.export] = proxies + [(made, outlet)]
                return true
            }
            if isAdded { return made }
        }
    }

    func endProxies(of export: UInt64, _ reason: ExitReason) {
        let (proxies, waiters) = state.withLock { state in
            let proxies = state.proxies.removeValue(forKey: export) ?? []
            return (proxies, proxies.first.map { state.blockedSenders.end($0.outlet.original, reason) } ?? [])
        }
        for proxy in proxies { proxy.actor.endProxy(reason) }
        for waiter in waiters { waiter.wake() }
    }

    // MARK: Links of local actors

    /// Returns false if the session has ended. Otherwise its end also ends the link.
    func link(_ link: LinkHandle, from actor: ActorHandle, to export: UInt64) -> Bool {
        let address = directory.ownAddress(of: actor, nil)
        return update { state in
            guard state.phase != .ended else { return false }
            state.lastNumber += 1
            state.add(link, as: 2 * state.lastNumber)
            post(.link(2 * state.lastNumber, from: address, export: export), .none, &state)
            return true
        }
    }

    func endLink(_ link: LinkHandle, _ order: Order, _ record: (UInt64) -> FrameRecord) {
        update { state in
            guard let number = state.linkNumbers[link] else { return }
            _ = state.removeLink(number)
            post(record(number), order, &state)
        }
    }

    // MARK: Links in the peer's records

    func acceptLink(_ theirs: UInt64, from address: RemoteAddress, to export: UInt64) throws(AssociationEnd) {
        let number = theirs ^ 1
        guard theirs % 2 == 0, address.server == server, address.process == process,
            state.withLock({ $0.links[number] == nil })
        else { throw .malformed("a link has a wrong number or address") }
        guard let actor = directory.exports.actor(export) else {
            return post(.exit(link: number, .noProcess), .afterAll)
        }
        guard let proxy = proxy(for: address, of: nil) else { return }
        let link = LinkHandle(from: proxy, to: actor)
        state.withLock { $0.add(link, as: number) }
        link.begin()
    }

    func takeLink(_ theirs: UInt64) -> LinkHandle? { state.withLock { $0.removeLink(theirs ^ 1) } }
}

extension Session.State {
    fileprivate mutating func add(_ link: LinkHandle, as number: UInt64) {
        links[number] = link
        linkNumbers[link] = number
    }

    fileprivate mutating func removeLink(_ number: UInt64) -> LinkHandle? {
        guard let link = links.removeValue(forKey: number) else { return nil }
        linkNumbers[link] = nil
        return link
    }
}
