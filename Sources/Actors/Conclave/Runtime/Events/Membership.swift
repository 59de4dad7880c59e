/// How a topic or a group reaches a reference, and learns of its end.
///
/// Not generic, so that a delivery looks up no metadata. The callers know the type of the reference's messages.
@usableFromInline
final class Membership: Sendable {
    @usableFromInline let actor: ActorCell
    /// `actor`, or else a reference that sends by key.
    @usableFromInline let route: ActorCell
    /// Calls `ended` when the membership is over. The owner begins it.
    let watch: Watch
    private let record: KeyRecord?

    /// If `actor` is the actor of a key, or a mapping that it has made of itself, the membership belongs to that key.
    init<Message>(_ actor: ActorRef<Message>, ended: @escaping @Sendable () -> Void) {
        self.actor = actor.cell
        let cell = actor.cell.resolved
        guard let key = cell.keyID, let parent = cell.parent, let delegate = cell.lane?.delegate,
            actor.cell === cell || actor.cell.mapping?.maker?.cell === cell
        else {
            route = actor.cell
            watch = CallbackWatch(target: actor.cell, comesFirst: true) { _ in ended() }
            record = nil
            return
        }
        let watch = KeyWatch(key, under: parent, ended)
        let record = cell.system.keyWatches.add(watch, of: cell)
        let mapping = Mapping(to: parent, keyed: (record, actor.cell)) { message, wait, _ in
            actor.cell.convert(message, wait) { delegate.makeNodeByKey($0, for: parent, awaitedBy: $1) }
        }
        route = parent.makeStandIn(for: Message.self, cell.label, mapping: mapping)
        self.watch = watch
        self.record = record
    }

    /// The reference to show to the program: that of a running actor if possible, because programs compare them.
    var reference: ActorCell {
        guard let record, actor.isKnownToHaveEnded else { return actor }
        guard actor.mapping == nil, let running = record.runningActor else { return route }
        return running
    }

    /// The actor that would get a message now, or one that has ended.
    var receiver: ActorCell { record?.runningActor ?? actor.resolved }

    /// Nil for an actor of another server, which announces when it rests.
    var seats: GroupSeats? { watch.target.resolved.proxy == nil ? GroupSeats.of(watch.target.resolved) : nil }

    @inlinable @inline(__always)
    func send<Message>(_ message: consuming sending Message) {
        if route === actor { ActorRef(actor).send(message) } else { send(node: ActorRef(actor).makeNode(message)) }
    }

    /// - Parameter node: made for `actor`. It suits each actor of the same key.
    @usableFromInline
    func send(node: NodePointer) {
        guard let record else { return actor.send(node) }
        let first = actor.resolved
        // An event stays in order with what its sender sends to the actor's own reference.
        if record.directActor?.sendUnlessClosed(node) == true { return }
        first.lane?.delegate?.sendByKey(node.payload, to: route.resolved, KeyRecord.Transit(record))
        first.destroy(node)
    }
}

extension ActorRef {
    /// The reference that has joined, if this one is its `Membership.route`. Otherwise this one.
    var asMember: ActorRef { ActorRef(cell.mapping?.keyed?.member ?? cell) }
}
