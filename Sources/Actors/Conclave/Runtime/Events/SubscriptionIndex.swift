internal import Synchronization

/// The subscriptions of each reference in a topic. Its owner guards it.
///
/// After a restart of the subscriber, or of the actor that has subscribed it, that actor's first new subscription
/// replaces its earlier ones. So does that of an actor which takes the place of an ended one of the same type.
struct SubscriptionIndex {
    /// Who subscribes, and when.
    struct Origin {
        /// Nil outside of actors.
        fileprivate let maker: ActorCell?
        fileprivate let incarnations: (maker: UInt32, subscriber: UInt32)

        /// That of a subscription by the calling code.
        init(subscribing cell: ActorCell) {
            let caller = ThreadState.current.callingIncarnation?.call { ($0, $0.life.incarnation) }
            maker = caller?.0
            incarnations = (caller?.1 ?? 0, cell.resolved.sideTable?.restarts.load(ordering: .relaxed) ?? 0)
        }

        fileprivate func replaces(_ earlier: Origin) -> Bool {
            guard maker !== earlier.maker else { return incarnations != earlier.incarnations }
            guard let maker, let other = earlier.maker else { return false }
            return other.isKnownToHaveEnded && other.header.pointee.runtime == maker.header.pointee.runtime
        }
    }

    /// Invariant: no list is empty.
    private var subscriptions: [ObjectIdentifier: [(id: ObjectIdentifier, origin: Origin)]] = [:]
    private var mapped = MappedMembers()

    /// Returns the subscriptions that the new one replaces.
    mutating func add(_ id: ObjectIdentifier, of cell: ActorCell, _ origin: Origin) -> [ObjectIdentifier] {
        let replaced = take(mapped.add(cell))
        var own = subscriptions.removeValue(forKey: ObjectIdentifier(cell)) ?? []
        let stale = own.filter { origin.replaces($0.origin) }.map(\.id)
        own.removeAll { stale.contains($0.id) }
        subscriptions[ObjectIdentifier(cell)] = own + [(id, origin)]
        return replaced + stale
    }

    mutating func remove(_ id: ObjectIdentifier, of cell: ActorCell) {
        subscriptions[ObjectIdentifier(cell)]?.removeAll { $0.id == id }
        guard subscriptions[ObjectIdentifier(cell)]?.isEmpty == true else { return }
        subscriptions[ObjectIdentifier(cell)] = nil
        mapped.remove(cell)
    }

    /// Removes and returns the subscriptions of this reference, and of those that it replaces.
    mutating func removeAll(of cell: ActorCell) -> [ObjectIdentifier] {
        mapped.remove(cell)
        return take([cell] + mapped.removeOlder(than: cell))
    }

    private mutating func take(_ cells: [ActorCell]) -> [ObjectIdentifier] {
        cells.flatMap { subscriptions.removeValue(forKey: ObjectIdentifier($0)) ?? [] }.map(\.id)
    }
}
