internal import Synchronization

/// The subscriptions of each reference in a topic. Its owner guards it.
///
/// After a restart of the subscriber, or of the actor that has subscribed it, that actor's first new subscription
/// replaces its earlier ones.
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
    }

    /// Invariant: no list is empty.
    private var subscriptions: [ObjectIdentifier: [(id: ObjectIdentifier, origin: Origin)]] = [:]
    private var mapped = MappedMembers()

    /// Returns the subscriptions that the new one replaces.
    mutating func add(_ id: ObjectIdentifier, of cell: ActorCell, _ origin: Origin) -> [ObjectIdentifier] {
        let replaced = take(mapped.add(cell))
        var own = subscriptions.removeValue(forKey: ObjectIdentifier(cell)) ?? []
        let isStale: (Origin) -> Bool = { $0.maker === origin.maker && $0.incarnations != origin.incarnations }
        let stale = own.filter { isStale($0.origin) }.map(\.id)
        own.removeAll { isStale($0.origin) }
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
