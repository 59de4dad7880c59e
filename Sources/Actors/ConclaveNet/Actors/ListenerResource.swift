import Conclave

/// Makes a stopping listener wait for the output that its ended actors have left in the kernel.
///
/// `ClosingSockets` protects that output only while the process runs.
final class ListenerResource: ActorResource {
    private let group: ClosingSockets.Group
    private let log: ListenerLog
    private let owner: ResourceOwner
    private let progress = Guarded(DrainProgress())

    init(_ group: ClosingSockets.Group, _ log: ListenerLog, _ owner: ResourceOwner) {
        self.group = group
        self.log = log
        self.owner = owner
    }

    func drain(until deadline: UInt64?) -> Bool {
        guard let deadline else { return true }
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
        owner.system.logLines.publish(LogLine(.warning, text, event: "outputUnacknowledged", fields))
        return true
    }

    func close() {
        owner.wake(at: nil)
        for (loss, total) in log.takeOmitted() {
            let text =
                "\(total.connections) more connections of \(owner.path) have ended with \(loss.text(total.count))"
            let fields = ["actor": owner.path, "count": "\(total.count)"]
            owner.system.logLines.publish(LogLine(.warning, text, event: loss.rawValue, fields))
        }
    }
}
