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

        mutating func append(_ pending: PendingCall) {
            waiting.append(pending)
            if !pending.replies.isEmpty { askCount += 1 }
            waitingBytes += pending.call.sizeBytes
        }
    }

    private let windowWeight: Int
    private let askLimit: Int
    private let limitBytes: Int
    private var queues: [ActorKey: Queue] = [:]
    /// The keys whose waiting calls may be free to leave.
    private var changed: [ActorKey] = []
    private(set) var waitingCount = 0

    init(_ options: DurableOptions) {
        let window = max(1, options.routerLimit / 20) * RouterRoom.usualWeight
        windowWeight = PlantedBug.sharedRoom.fires ? .max : window
        askLimit = options.routerLimit
        limitBytes = options.keyLimitBytes
    }

    /// After `dispatched`, call `finish` once. After `waits`, call `append`.
    mutating func admit(_ pending: PendingCall) -> Admission {
        func admit(to queue: inout Queue, _ windowWeight: Int, _ askLimit: Int, _ limitBytes: Int) -> Admission {
            guard !queue.waiting.isEmpty || queue.dispatchedWeight >= windowWeight else {
                queue.dispatchedWeight += pending.call.weight
                return .dispatched
            }
            // A sender that waits for room sends no more until then, and `DurableOffers` limits offered calls.
            guard pending.sender == .unconfirmed else { return .waits }
            let sendCount = queue.waiting.count - queue.askCount
            let hasRoom = pending.replies.isEmpty ? sendCount < 2 * askLimit : queue.askCount < askLimit
            return hasRoom && queue.waitingBytes < limitBytes ? .waits : .refused
        }
        return admit(to: &queues[pending.call.actor, default: Queue()], windowWeight, askLimit, limitBytes)
    }

    mutating func append(_ pending: PendingCall) {
        queues[pending.call.actor, default: Queue()].append(pending)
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
                queue.waitingBytes -= pending.call.sizeBytes
                pendingCalls.append(pending)
            }
            if queue.waiting.startIndex > queue.waiting.count { queue.waiting = Array(queue.waiting)[...] }
            if queue.dispatchedWeight > 0 { queues[actor] = queue }
        }
        waitingCount -= pendingCalls.count
        return pendingCalls
    }

    /// Removes and returns the waiting calls of one key, oldest first. Call `append` for those that still wait.
    mutating func takeWaiting(of actor: ActorKey) -> ArraySlice<PendingCall> {
        guard let queue = queues[actor], !queue.waiting.isEmpty else { return [] }
        queues[actor] = queue.dispatchedWeight > 0 ? Queue(dispatchedWeight: queue.dispatchedWeight) : nil
        waitingCount -= queue.waiting.count
        return queue.waiting
    }

    /// Removes and returns waiting calls, oldest first. With `onlyAsks`, it skips the queues without any.
    mutating func removeWaiting(onlyAsks: Bool, where isRemoved: (PendingCall) -> Bool) -> [PendingCall] {
        guard waitingCount > 0 else { return [] }
        var removed: [PendingCall] = []
        for actor in queues.compactMap({ $1.askCount > 0 || !onlyAsks && !$1.waiting.isEmpty ? $0 : nil }) {
            guard var queue = queues.removeValue(forKey: actor) else { continue }
            let waiting = queue.waiting
            queue = Queue(dispatchedWeight: queue.dispatchedWeight)
            for pending in waiting {
                if isRemoved(pending) { removed.append(pending) } else { queue.append(pending) }
            }
            if queue.dispatchedWeight > 0 || !queue.waiting.isEmpty { queues[actor] = queue }
        }
        waitingCount -= removed.count
        return removed.sorted { $0.call.number < $1.call.number }
    }
}
