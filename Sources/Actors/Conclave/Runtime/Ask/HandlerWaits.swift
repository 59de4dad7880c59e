internal import Synchronization

/// The asks that one actor's code awaits, if they may be a part of a cycle.
struct HandlerWaits {
    /// An object, so that other actors need no memory for the line.
    private final class OfChildTasks {
        var line = WaitingLine<HandlerWait>()
    }

    private(set) var ofHandler: HandlerWait?
    /// Nil while empty. The handler may cancel a child task and return, so these asks make no cycle certain.
    private var ofChildTasks: OfChildTasks?

    var isEmpty: Bool { ofHandler == nil && ofChildTasks == nil }

    var all: [HandlerWait] { [ofHandler].compactMap(\.self) + (ofChildTasks?.line.all ?? []) }

    /// Does nothing if the wait is already here.
    mutating func insert(_ wait: HandlerWait) {
        if !wait.isInChildTask {
            ofHandler = wait
        } else if wait.placeAtAsker == 0 {
            let children = ofChildTasks ?? OfChildTasks()
            wait.placeAtAsker = children.line.join(wait)
            ofChildTasks = children
        }
    }

    mutating func remove(_ wait: HandlerWait) {
        if ofHandler === wait { ofHandler = nil }
        guard wait.placeAtAsker != 0, let children = ofChildTasks else { return }
        _ = children.line.leave(wait.placeAtAsker)
        if children.line.isEmpty { ofChildTasks = nil }
    }
}

extension ActorCell {
    /// Safe on any thread.
    @inline(__always)
    func withWaits<Result>(_ body: (inout HandlerWaits) -> Result) -> Result {
        withSideTable { sideTable in
            sideTable.waitsLock.lock()
            defer { sideTable.waitsLock.unlock() }
            return body(&sideTable.waits)
        }
    }

    /// Safe on any thread. Nil if the actor awaits no ask.
    @inline(__always)
    func readWaits<Result>(_ body: (HandlerWaits) -> Result?) -> Result? {
        // Sequentially consistent: see `hasWaits`.
        hasWaits.load(ordering: .sequentiallyConsistent) ? withWaits { body($0) } : nil
    }
}
