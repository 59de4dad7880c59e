internal import ConclaveSystem
internal import Dispatch

/// Submits work items for threads of low priority.
///
/// On Linux, Dispatch starts a thread from the one that submits the work. The new thread inherits that nice value, and
/// only root could lower it. The thread for a timer's handler is started by Dispatch's manager thread instead.
final class PriorityRelay: @unchecked Sendable {
    // SAFETY: any thread may schedule a timer.
    private struct Item {
        let queue: DispatchQueue
        let code: @Sendable () -> Void
    }

    /// Made with the first system, so that a later task of low priority is not the one that starts the manager thread.
    static let shared = PriorityRelay()

    private let waiting = Guarded<[Item]>([])
    private let timer = DispatchSource.makeTimerSource(queue: DispatchQueue(label: "conclave.relay"))

    private init() {
        timer.setEventHandler { [self] in
            for item in waiting.withLock({ exchange(&$0, with: []) }) { item.queue.async(execute: item.code) }
        }
        timer.schedule(deadline: .distantFuture)
        timer.activate()
    }

    func submit(to queue: DispatchQueue, _ code: @escaping @Sendable () -> Void) {
        guard SystemThread.passesOnLowPriority else { return queue.async(execute: code) }
        let isFirst = waiting.withLock { items in
            items.append(Item(queue: queue, code: code))
            return items.count == 1
        }
        if isFirst { timer.schedule(deadline: .now()) }
    }
}
