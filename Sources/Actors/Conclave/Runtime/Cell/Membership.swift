/// How a topic or a group reaches a reference, and learns of its end.
struct Membership<Message>: Sendable {
    let actor: ActorRef<Message>
    /// `actor`, or else a reference that sends by key.
    let route: ActorRef<Message>
    /// Calls `ended` when the membership is over. The owner begins it.
    let watch: Watch
    private let record: KeyRecord?

    /// If `actor` is the actor of a key, or a mapping that it has made of itself, the membership belongs to that key.
    init(_ actor: ActorRef<Message>, ended: @escaping @Sendable () -> Void) {
        self.actor = actor
        let cell = actor.cell.resolved
        guard let key = cell.keyID, let parent = cell.parent, let delegate = cell.lane?.delegate,
            actor.cell === cell || actor.cell.mapping?.maker?.cell === cell
        else {
            route = actor
            watch = CallbackWatch(target: actor.cell, comesFirst: true) { _ in ended() }
            record = nil
            return
        }
        let watch = KeyWatch(key, under: parent, ended)
        let record = cell.system.keyWatches.add(watch, of: cell)
        let mapping = Mapping(to: parent, keyed: (record, actor.cell)) { message, wait, _ in
            actor.cell.convert(message, wait) { delegate.makeNodeByKey($0, for: parent, awaitedBy: $1) }
        }
        route = ActorRef(parent.makeStandIn(for: Message.self, cell.label, mapping: mapping))
        self.watch = watch
        self.record = record
    }

    /// The reference to show to the program: that of a running actor if possible, because programs compare them.
    var reference: ActorRef<Message> {
        guard let record, actor.cell.isKnownToHaveEnded else { return actor }
        guard actor.cell.mapping == nil, let running = record.runningActor else { return route }
        return ActorRef(running)
    }

    /// The actor that would get a message now, or one that has ended.
    var receiver: ActorCell { record?.runningActor ?? actor.cell.resolved }

    func send(_ message: consuming sending Message) {
        guard let record else { return actor.send(message) }
        // The node has a message of the key's actor, whichever actor gets it.
        let node = actor.makeNode(message)
        let first = actor.cell.resolved
        // An event stays in order with what its sender sends to the actor's own reference.
        if record.directActor?.sendUnlessClosed(node) == true { return }
        first.lane?.delegate?.sendByKey(node.payload, to: route.cell.resolved, KeyRecord.Transit(record))
        first.destroy(node)
    }
}

extension ActorRef {
    /// The reference that has joined, if this one is its `Membership.route`. Otherwise this one.
    var asMember: ActorRef { cell.mapping?.keyed.map { ActorRef($0.member) } ?? self }
}
