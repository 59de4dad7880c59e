internal import Synchronization

/// Stops many independent children, but only a few at a time.
///
/// A child's shutdown timeout begins with its order. So no child uses up its time while it waits for a thread.
struct StopLimiter {
    /// The most children that have been told to stop and have not ended.
    private let width: Int
    /// Oldest first. Nil until the parent begins to end.
    private var waiting: [ActorCell]?
    private var stopping: [ActorCell] = []

    init(width: Int) { self.width = width }

    mutating func reset() { self = StopLimiter(width: width) }

    /// Returns the children whose turn has come, youngest first. Call it again whenever a child is gone.
    mutating func next(of children: ChildTable) -> [ActorCell] {
        var waiting = waiting.take() ?? children.all
        // Relaxed: a child reports that it is gone after it has set the flag, and that report makes the flag visible.
        stopping.removeAll { $0.hasEnded.load(ordering: .relaxed) }
        let before = stopping.count
        while stopping.count < width, let child = waiting.popLast() {
            if !child.hasEnded.load(ordering: .relaxed) { stopping.append(child) }
        }
        self.waiting = waiting
        return Array(stopping[before...])
    }
}
