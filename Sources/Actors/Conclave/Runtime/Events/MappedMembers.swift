/// The mapped references in a topic or a group, indexed so that a restarted actor's mappings replace its earlier ones.
/// In the same way, the actor of a key replaces the key's earlier actors.
///
/// Its owner guards it.
struct MappedMembers {
    private enum Origin: Hashable {
        /// The mappings retain both actors, so their identifiers are not reused.
        case local(original: ObjectIdentifier, maker: ObjectIdentifier)
        case remote(RemoteMapping.Origin)
        /// The actors of a key, or else the mappings that they make of themselves or their parent.
        case key(KeyID, isMapped: Bool)
    }

    private struct Generation: Hashable, Comparable {
        /// Tells the actors of a key apart.
        var actor = ChildNumber(0)
        var incarnation: UInt32 = 0

        static func < (a: Self, b: Self) -> Bool { (a.actor, a.incarnation) < (b.actor, b.incarnation) }
    }

    /// The mapped references, by the incarnation that made them. Invariant: no dictionary or list is empty.
    private var members: [Origin: [Generation: OrderedEntries<ActorCell>]] = [:]

    /// Nil unless an actor has made the reference with `mapping`, or it is the actor of a key.
    private static func place(of cell: ActorCell) -> (origin: Origin, incarnation: Generation)? {
        if let remote = cell.proxy?.mapping {
            return (.remote(remote.origin), Generation(incarnation: remote.incarnation))
        }
        if let key = cell.keyID { return (.key(key, isMapped: false), Generation(actor: cell.number)) }
        guard let mapping = cell.mapping, let maker = mapping.maker, mapping.keyed == nil else { return nil }
        if let key = maker.cell.keyID, mapping.original === maker.cell || mapping.original === maker.cell.parent {
            return (.key(key, isMapped: true), Generation(actor: maker.cell.number, incarnation: maker.incarnation))
        }
        let origin = Origin.local(original: ObjectIdentifier(mapping.original), maker: ObjectIdentifier(maker.cell))
        return (origin, Generation(incarnation: maker.incarnation))
    }

    /// Adds a member. Removes and returns those that it replaces.
    mutating func add(_ cell: ActorCell) -> [ActorCell] {
        guard let (origin, incarnation) = Self.place(of: cell) else { return [] }
        let replaced = removeOlder(than: cell)
        _ = members[origin, default: [:]][incarnation, default: OrderedEntries()].set(cell, for: ObjectIdentifier(cell))
        return replaced
    }

    mutating func remove(_ cell: ActorCell) {
        guard let (origin, incarnation) = Self.place(of: cell) else { return }
        _ = members[origin]?[incarnation]?.remove(ObjectIdentifier(cell))
        if members[origin]?[incarnation]?.count == 0 { members[origin]?[incarnation] = nil }
        if members[origin]?.isEmpty == true { members[origin] = nil }
    }

    /// Removes and returns the mappings of the same actor from earlier incarnations of the same maker, oldest first.
    mutating func removeOlder(than cell: ActorCell) -> [ActorCell] {
        guard let (origin, incarnation) = Self.place(of: cell), let made = members[origin] else { return [] }
        // Any actor of a key stands for that key, even one that has ended.
        let isAnyOlder = if case .key(_, isMapped: false) = origin { true } else { false }
        let older = made.filter { isAnyOlder ? $0.key != incarnation : $0.key < incarnation }.sorted { $0.key < $1.key }
            .flatMap { $0.value.all }
        for cell in older { remove(cell) }
        return older
    }
}
