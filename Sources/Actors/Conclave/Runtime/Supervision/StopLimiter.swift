internal import Synchronization

/// Stops many independent children, but only a few at a time.
///
/// A child's shutdown timeout begins with its order. So no child uses up its time while it waits for a thread.
struct StopLimiter {
    /// The most children that have been told to stop and have not ended.
    private let width: Int
    /// The most children that may run. One that has not started yet does so with its order, to finish its mail.
    private let places: Int
    /// The last one stops next. Nil until the parent begins to end.
    private var waiting: [ActorCell]?
    private var stopping: [ActorCell] = []

    init(width: Int, places: Int) {
        self.width = width
        self.places = places
    }

    mutating func reset() { self = StopLimiter(width: width, places: places) }

    /// Returns the children whose turn has come. Call it again whenever a child is gone.
    ///
    /// The running children stop first, to make room for the others. Within each of the two, the youngest does.
    mutating func next(of children: ChildTable) -> [ActorCell] {
        var waiting = waiting.take() ?? Self.runningLast(children.all)
        // Relaxed: a child reports that it is gone after it has set the flag, and that report makes the flag visible.
        stopping.removeAll { $0.hasEnded.load(ordering: .relaxed) }
        let before = stopping.count
        while let child = waiting.last, stopping.count < (child.needsPlace ? min(width, places) : width) {
            waiting.removeLast()
            if !child.hasEnded.load(ordering: .relaxed) { stopping.append(child) }
        }
        self.waiting = waiting
        return Array(stopping[before...])
    }

    private static func runningLast(_ children: [ActorCell]) -> [ActorCell] {
        children.filter(\.needsPlace) + children.filter { !$0.needsPlace }
    }
}

extension ActorCell {
    fileprivate var needsPlace: Bool { lane?.delegate?.needsPlace == true }
}
