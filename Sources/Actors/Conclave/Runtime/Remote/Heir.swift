/// Takes the messages that an actor has accepted and not received, when it ends for good. Only that actor uses it.
final class Heir {
    private let deliver: ([NodePointer]) -> Void
    private var stashed = NodeChain()

    /// - Parameter deliver: moves the messages out of these nodes.
    fileprivate init(_ deliver: @escaping ([NodePointer]) -> Void) { self.deliver = deliver }

    /// In the mailbox, the stashed messages would look like those that have come after the stop.
    func keepStash(of sideTable: CellSideTable) {
        stashed.append(emptying: &sideTable.unstashed)
        stashed.append(emptying: &sideTable.stash)
    }

    func inherit(from cell: ActorCell) {
        var taken: [NodePointer] = []
        while let node = stashed.popFirst() { taken.append(node) }
        let listed = cell.life.isPastMail ? [] : cell.header.pointee.nodes.filter { $0.pointee.kind == .message }
        let queued = cell.life.isPastMail ? [] : cell.lane?.takeMessages(of: cell) ?? []
        if !(taken.isEmpty && listed.isEmpty && queued.isEmpty) { deliver(taken + listed + queued) }
        for node in taken + queued { NodePool.free(node, ThreadState.current) }
    }
}

extension ActorRef where Message: Sendable {
    /// Gives `heir` the messages that this local actor leaves at its end, oldest first, before its DOWN.
    ///
    /// Messages that have come behind a stop which the actor has reached are still dead letters.
    package func bequeathMail(to heir: @escaping @Sendable ([Message]) -> Void) {
        ActorHandle(self).postSystemMail { [cell] in
            guard cell.life.phase != .terminated, cell.ensureSideTable().heir == nil else { return }
            cell.sideTable?.heir = Heir { nodes in
                for node in nodes { node.pointee.kind = .stub }
                // SAFETY: each node has had a message for this actor, which the runtime no longer destroys.
                heir(nodes.map { $0.payload.assumingMemoryBound(to: Message.self).move() })
            }
        }
    }

    /// Lets a local actor with this behaviour run `turn` like a handler. If it ends first, no dead letter is made.
    package func wake<Owner: AsyncBehavior & SendableMetatype>(
        _ turn: @escaping @Sendable (inout Owner, borrowing Context<Message>) async -> Void
    ) where Owner.Message == Message {
        precondition(cell.header.pointee.runtime == Owner.self, "\(path) is no \(Owner.self)")
        // SAFETY: an actor's type of behaviour never changes.
        cell.deliver(AwaitingWake { await turn(&$0.assumingMemoryBound(to: Owner.self).pointee, Context($1)) })
    }
}

private final class AwaitingWake: Signal {
    private let code: @Sendable (UnsafeMutableRawPointer, IncarnationPointer) async -> Void

    init(_ code: @escaping @Sendable (UnsafeMutableRawPointer, IncarnationPointer) async -> Void) { self.code = code }

    override var isCode: Bool { true }
    override var carriesData: Bool { false }

    override func runAwaiting(on behavior: UnsafeMutableRawPointer, _ incarnation: IncarnationPointer) async throws {
        await code(behavior, incarnation)
    }
}
