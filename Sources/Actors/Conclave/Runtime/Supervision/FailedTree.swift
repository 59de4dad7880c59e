internal import Synchronization

/// A failed actor and its descendants, which refuse senders outside of this tree until they have ended.
///
/// They stop one by one. If the older ones took new mail meanwhile, each would have more to finish than the one before.
final class FailedTree: Sendable {
    /// The bit of `ActorCell.endsOfMail` that marks a descendant.
    static var bit: UInt16 { 1 << 15 }

    /// The address of the actor whose work the calling task does, or which has begun that task. It retains nothing,
    /// because a task may outlive the system.
    static let owner = TaskLocal<UInt>(wrappedValue: 0)

    /// The addresses of the actors' headers.
    private let members = Guarded<Set<UInt>>([])

    fileprivate func add(_ actor: ActorCell) { members.withLock { _ = $0.insert(UInt(bitPattern: actor.header)) } }

    fileprivate func contains(anyOf addresses: [UInt]) -> Bool { members.withLock { !$0.isDisjoint(with: addresses) } }

    /// Runs a batch. If its actor is in a failed tree, so are the tasks that it begins.
    @inline(__always)
    static func bindingOwner(_ header: CellPointer, _ batch: () -> Void) {
        let isMember = header.pointee.cellReference._withUnsafeGuaranteedRef { $0.isInFailedTree }
        if isMember { owner.bind(UInt(bitPattern: header), batch) } else { batch() }
    }
}

extension ActorCell {
    /// Relaxed: a send that races with the failure may be accepted, and is then received.
    var isInFailedTree: Bool { endsOfMail.load(ordering: .relaxed) & FailedTree.bit != 0 }

    var isCalledFromOutsideFailedTree: Bool { isInFailedTree && !isCalledFromFailedTree }

    private var isCalledFromFailedTree: Bool {
        let callers =
            [Self.caller?.header, HandlerTask.mark.get()?.executor.header].map { UInt(bitPattern: $0) }
            + [FailedTree.owner.get()]
        return failedTrees.contains { $0.contains(anyOf: callers) }
    }

    private var failedTrees: [FailedTree] { lineage.compactMap { $0.childTable?.takeUnretainedValue().failedTree } }

    /// Called for a new child of an actor in a failed tree.
    func joinFailedTrees() { for tree in failedTrees { join(tree) } }

    private func join(_ tree: FailedTree) {
        tree.add(self)
        // Relaxed: see `isInFailedTree`.
        endsOfMail.bitwiseOr(FailedTree.bit, ordering: .relaxed)
        usesFastPath.store(false, ordering: .relaxed)
        sideTable?.groupSeats.load()?.update()
        // Only the batches of an expedited actor look at the bit.
        expedite()
    }

    /// Called when this actor begins to end by a failure, or gives up on a child. The caller has the scheduling right.
    ///
    /// The root is left out, like the library's actors, whose stops need their peers.
    func refuseOutsidersBelow() {
        guard let children = sideTable?.children, children.failedTree == nil, parent != nil, isOfProgram else { return }
        let tree = FailedTree()
        let actors = programDescendants
        // All belong to it before the first refuses a sender.
        for actor in actors + [self] { tree.add(actor) }
        children.failedTree = tree
        for actor in actors {
            actor.join(tree)
            guard actor.isActive(or: \.expectsResults) else { continue }
            ActorHandle(actor).postSystemMail {
                guard actor.life.phase == .running else { return }
                actor.usesFastPath.store(false, ordering: .relaxed)
                let forewarning = actor.forewarn()
                let open = actor.sideTable?.openResultCount ?? 0
                forewarning.chain = forewarning.chain ?? ResultChain(open: open, at: actor.now)
            }
        }
    }
}
