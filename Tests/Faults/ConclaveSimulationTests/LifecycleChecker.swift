/// Checks that each incarnation of an actor starts once, and receives messages only between its start and its end.
///
/// Methods return nil, or a description of the violation. Use a checker in one simulation only, on its thread.
struct LifecycleChecker: Sendable {
    private enum Life {
        case running
        /// After a handler threw, only `stopping` may follow.
        case failing
        case ended
    }

    private var lives: [Int: Life] = [:]
    private var starts: [Int: Int] = [:]

    /// Call this in the `started` hook.
    mutating func started(_ actor: Int) -> String? {
        defer {
            lives[actor] = .running
            starts[actor, default: 0] += 1
        }
        guard let life = lives[actor], life != .ended else { return nil }
        return "actor \(actor) was started again before its previous incarnation ended"
    }

    /// Call this for each received message.
    mutating func received(_ actor: Int) -> String? {
        switch lives[actor] {
        case .running: nil
        case .failing: "actor \(actor) received a message after it had failed"
        case .ended: "actor \(actor) received a message after its end"
        case nil: "actor \(actor) received a message before it was started"
        }
    }

    /// Call this before a handler throws.
    mutating func failing(_ actor: Int) { lives[actor] = .failing }

    /// Call this in the `stopping` hook.
    mutating func stopping(_ actor: Int) -> String? {
        defer { lives[actor] = .ended }
        switch lives[actor] {
        case .running, .failing: return nil
        case .ended: return "actor \(actor) was stopped twice"
        case nil: return "actor \(actor) was stopped before it was started"
        }
    }

    /// The number of times the actor has started.
    func starts(of actor: Int) -> Int { starts[actor] ?? 0 }
}
