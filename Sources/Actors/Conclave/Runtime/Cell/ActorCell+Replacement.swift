// A restart under a new reference: the actor ends for good, and its parent starts another one in its place.

/// What the parent needs for that. A class, so that it takes one word of each side table.
final class Replacement {
    let child: EndedChild

    init(_ child: EndedChild) { self.child = child }
}

// The caller of these methods has the scheduling right.
extension ActorCell {
    /// Makes the end of this incarnation the end of the actor. A kill must follow.
    func prepareReplacement() {
        guard life.phase != .terminated else { return }
        // A key gets its new actor from its next message.
        if life.willRestart(after: .killed), header.pointee.keyedRole != .key, let recipe = recipeForNewStart {
            ensureSideTable().replacement = Replacement(recipe)
        }
        life.refuseRestart()
        if life.phase == .suspended { terminate(.killed) }
    }

    /// Handles the end of a child like a failure, so the strategy and the limit on restarts apply.
    func replace(_ child: ActorCell, by replacement: Replacement) {
        guard life.phase == .running else { return }
        let number = child.number
        sideTable?.children?.putBack(replacement.child)
        let ended = SupervisionState.Child(number: number, restart: child.restart, hasEnded: true)
        supervise(nil) { $0.childGone(ended, byItself: false, now: $1, children: $2) }
        // A sibling's group restart may cover this child. A further one would wait for ever to start a running actor.
        guard let children = sideTable?.children, children.member(number) == nil,
            !children.supervision.willStart(number)
        else { return }
        supervise(child, replacement: replacement) { $0.childEnded(number, now: $1, children: $2) }
    }
}
