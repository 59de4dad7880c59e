import ConclaveFaultSites

/// Gives each key only a small window of a router's room. Its further calls wait here, apart from the other keys'.
struct KeyQueues {
    enum Admission {
        case dispatched
        case waits
        case refused
    }

    private struct Queue {
        /// Of the calls that have left this queue, or passed it, and have no outcome yet.
        var dispatchedWeight = 0
        var waiting: ArraySlice<PendingCall> = []
        var askCount = 0
        var waitingBytes = 0
    }

    /// Of the calls that wait for one key.
    static let limitBytes = 128 << 20

    private let windowWeight: Int
    private let askLimit: Int
    private var queues: [ActorKey: Queue] = [:]
    /// The keys whose waiting calls may be free to leave.
    private var changed: [ActorKey] = []
    private(set) var waitingCount = 0

    init(_ options: DurableOptions) {
        let window = max(1, options.routerLimit / 20) * RouterRoom.usualWeight
        windowWeight = PlantedBug.sharedRoom.fires ? .max : window
        askLimit = options.routerLimit
    }

    /// After `dispatched`, call `finish` once. After `waits`, call `append`.
    mutating func admit(_ pending: PendingCall) -> Admission {
        func admit(to queue: inout Queue, _ windowWeight: Int, _ askLimit: Int) -> Admission {
            guard !queue.waiting.isEmpty || queue.dispatchedWeight >= windowWeight else {
                queue.dispatchedWeight += pending.call.weight
                return .dispatched
            }
            // A sender that waits for room sends no more until then.
            guard pending.ticket == nil else { return .waits }
            let sendCount = queue.waiting.count - queue.askCount
            let hasRoom = pending.replies.isEmpty ? sendCount < 2 * askLimit : queue.askCount < askLimit
            return hasRoom && queue.waitingBytes < Self.limitBytes ? .waits : .refused
        }
        return admit(to: &queues[pending.call.actor, default: Queue()], windowWeight, askLimit)
    }

    mutating func append(_ pending: PendingCall) {
        guard let index = queues.index(forKey: pending.call.actor) else {
            preconditionFailure("the call was not admitted")
        }
        queues.values[index].waiting.append(pending)
        if !pending.replies.isEmpty { queues.values[index].askCount += 1 }
        queues.values[index].waitingBytes += pending.sizeBytes
        waitingCount += 1
    }

    mutating func finish(_ call: Call) {
        guard let index = queues.index(forKey: call.actor) else { preconditionFailure("the call was not admitted") }
        queues.values[index].dispatchedWeight -= call.weight
        if !queues.values[index].waiting.isEmpty {
            if changed.last != call.actor { changed.append(call.actor) }
        } else if queues.values[index].dispatchedWeight == 0 {
            queues.remove(at: index)
        }
    }

    /// Removes and returns the calls that now fit their keys' windows. Call `finish` once for each.
    mutating func takeDispatched() -> [PendingCall] {
        var pendingCalls: [PendingCall] = []
        for actor in exchange(&changed, with: []) {
            guard var queue = queues.removeValue(forKey: actor) else { continue }
            while queue.dispatchedWeight < windowWeight, let pending = queue.waiting.first {
                // A slice keeps the elements before its start until it grows.
                queue.waiting[queue.waiting.startIndex].ticket = nil
                queue.waiting.removeFirst()
                queue.dispatchedWeight += pending.call.weight
                if !pending.replies.isEmpty { queue.askCount -= 1 }
                queue.waitingBytes -= pending.sizeBytes
                pendingCalls.append(pending)
            }
            if queue.waiting.startIndex > queue.waiting.count { queue.waiting = Array(queue.waiting)[...] }
            if queue.dispatchedWeight > 0 { queues[actor] = queue }
        }
        waitingCount -= pendingCalls.count
        return pendingCalls
    }

    /// Removes and returns waiting calls, oldest first. With `onlyAsks`, it skips the queues without any.
    mutating func removeWaiting(onlyAsks: Bool, where isRemoved: (PendingCall) -> Bool) -> [PendingCall] {
        guard waitingCount > 0 else { return [] }
        var removed: [PendingCall] = []
        for actor in queues.compactMap({ $1.askCount > 0 || !onlyAsks && !$1.waiting.isEmpty ? $0 : nil }) {
            guard var queue = queues.removeValue(forKey: actor) else { continue }
            for pending in exchange(&queue.waiting, with: []) {
                if isRemoved(pending) { removed.append(pending) } else { queue.waiting.append(pending) }
            }
            queue.askCount = queue.waiting.count { !$0.replies.isEmpty }
            queue.waitingBytes = queue.waiting.reduce(0) { $0 + $1.sizeBytes }
            if queue.dispatchedWeight > 0 || !queue.waiting.isEmpty { queues[actor] = queue }
        }
        waitingCount -= removed.count
        return removed.sorted { $0.call.number < $1.call.number }
    }
}
