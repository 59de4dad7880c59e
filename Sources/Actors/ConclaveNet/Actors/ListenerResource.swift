import Conclave

/// Makes a stopping listener wait for the output that its ended actors have left in the kernel.
///
/// `ClosingSockets` protects that output only while the process runs.
final class ListenerResource: ActorResource {
    private let group: ClosingSockets.Group
    private let owner: ResourceOwner
    private let progress = Guarded(DrainProgress())

    init(_ group: ClosingSockets.Group, _ owner: ResourceOwner) {
        self.group = group
        self.owner = owner
    }

    func drain(until deadline: UInt64) -> Bool {
        let count = ClosingSockets.shared.unacknowledgedBytes(of: group)
        guard count > 0 else { return true }
        let now = owner.now
        let end = progress.withLock { $0.end(leftBytes: count, now: now, deadline: deadline) }
        if now < end {
            owner.wake(at: min(end, now + DrainProgress.acknowledgementInterval))
            return false
        }
        let text = "\(owner.path) has stopped before its clients acknowledged \(count) bytes"
        let fields = ["actor": owner.path, "count": "\(count)"]
        owner.system.logLines.publish(LogLine(.info, text, event: "outputUnacknowledged", fields))
        return true
    }

    func close() { owner.wake(at: nil) }
}
