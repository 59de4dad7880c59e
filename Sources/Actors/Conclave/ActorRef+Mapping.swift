internal import Synchronization

extension ActorRef {
    /// Returns a reference to the same actor that takes other messages, and converts each with `transform`.
    ///
    /// ```swift
    /// sensor.send(.subscribe(context.myself.mapping(Double.self) { .temperature($0) }))
    /// ```
    ///
    /// No actor lies in between: `transform` runs on the sender's thread, and its result goes straight into the
    /// mailbox. So one sender's messages stay in order across both references. Monitors, links and stops apply to the
    /// actor itself. Each call makes a reference that is equal only to its copies.
    ///
    /// The reference is valid across restarts, and keeps its names, groups and subscriptions. An actor may make and add
    /// it again in each `started`: in a topic or a group, it replaces the mappings of the same actor that the caller
    /// made before its restart. Leaving or unsubscribing with it removes those too. For that, call `mapping` in a hook
    /// or a handler, not in a separate task. A name passes from one mapping of an actor to the next.
    ///
    /// The mappings that a keyed actor makes of itself or of its `KeyedActors` also replace those of its key's earlier
    /// actors.
    @inlinable
    public func mapping<Other>(
        _ type: Other.Type = Other.self,
        _ transform: @escaping @Sendable (Other) -> sending Message
    ) -> ActorRef<Other> {
        mapped { message, wait, end in
            let message = message.assumingMemoryBound(to: Other.self).pointee
            guard let end else { return makeNode(transform(message), awaitedBy: wait) }
            return withUnsafePointer(to: transform(message)) { cell.convert($0, wait, end) }
        }
    }

    @usableFromInline
    func mapped<Other>(_ convert: @escaping Mapping.Convert) -> ActorRef<Other> {
        let original = cell.resolved
        let parent = original.parent ?? original
        return ActorRef<Other>(
            parent.makeStandIn(for: Other.self, original.label, mapping: Mapping(to: original, convert))
        )
    }

    /// `offer` for a mapped reference, which cannot get the caller's message back out of a node.
    @usableFromInline
    func offerMapped(_ message: Transferred<Message>) -> Bool {
        let node = makeNode(message.value)
        let original = cell.resolved
        if original.offer(node) { return true }
        original.destroy(node)
        return false
    }
}

/// Makes the nodes of a mapped reference. They hold messages of the original actor, and go to its cell.
@usableFromInline
final class Mapping: @unchecked Sendable {
    // SAFETY: `convert` changes only in `deinit`. Its first argument points to a message of the mapped reference.
    @usableFromInline typealias Convert = @Sendable (UnsafeRawPointer, HandlerWait?, _ end: End?) -> NodePointer
    /// Makes the node from the original actor's message, in place of that actor.
    @usableFromInline typealias End = (UnsafeRawPointer, HandlerWait?) -> NodePointer

    /// Never a mapped cell itself.
    let original: ActorCell
    /// The actor whose code called `mapping`, and the number of its incarnation. Nil outside of actors.
    let maker: (cell: ActorCell, incarnation: UInt32)?
    /// Set if the reference stands for a key of `original`, which has joined as `member`: see `Membership`.
    let keyed: (record: KeyRecord, member: ActorCell)?
    @exclusivity(unchecked) fileprivate private(set) var convert: Convert?

    init(to original: ActorCell, keyed: (record: KeyRecord, member: ActorCell)? = nil, _ convert: @escaping Convert) {
        self.original = original
        self.keyed = keyed
        maker = ThreadState.current.callingIncarnation?.call { ($0, $0.life.incarnation) }
        self.convert = convert
    }

    /// Avoids recursive release, because the closure may own another mapped reference.
    deinit { ThreadState.current.release(convert as Any) { convert = nil } }
}

extension ActorCell {
    /// Nil unless this is the cell of a mapped reference.
    var original: ActorCell? { mapping?.original }

    /// The cell of the actor that this one stands for, or else this one.
    var resolved: ActorCell { original ?? self }

    @usableFromInline
    func makeMappedNode(_ message: UnsafeRawPointer, _ wait: HandlerWait?) -> NodePointer {
        guard let convert = mapping?.convert else { preconditionFailure("\(path) maps no messages") }
        return convert(message, wait, nil)
    }

    /// Applies this reference's mappings, if any, and passes the result to `end`.
    @usableFromInline
    func convert(_ message: UnsafeRawPointer, _ wait: HandlerWait?, _ end: @escaping Mapping.End) -> NodePointer {
        mapping?.convert?(message, wait, end) ?? end(message, wait)
    }
}
