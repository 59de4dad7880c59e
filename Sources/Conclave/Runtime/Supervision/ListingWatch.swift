internal import Synchronization

/// Removes an ended actor from a registry, group or topic before any monitor is notified.
final class ListingWatch: Watch, @unchecked Sendable {
    // SAFETY: constant.
    private let remove: @Sendable () -> Void

    /// - Parameter remove: called once, on the thread where the actor ends. It must be short and must not block.
    init(_ target: ActorCell, remove: @escaping @Sendable () -> Void) {
        self.remove = remove
        super.init(target: target)
    }

    override var comesFirst: Bool { true }

    override func deliverDown(_ reason: ExitReason) { if isActive { remove() } }
}

extension ActorCell {
    /// Relaxed: the flag is set before any watcher is notified, and the notification makes it visible. Other threads
    /// may miss an end that is in progress. The list's watch then removes the actor again.
    var isKnownToHaveEnded: Bool { header.pointee.isTerminated.load(ordering: .relaxed) }
}
