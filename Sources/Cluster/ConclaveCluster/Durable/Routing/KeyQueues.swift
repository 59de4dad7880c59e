import ConclaveClusterState

/// Gives each key a window of calls in flight. Its further calls wait here, apart from the other keys'. A pure value.
///
/// While all keys together have too much in flight, a window is only an equal part of that limit. A key can always
/// have one call in flight, so it never waits for another key.
struct KeyQueues {
    private struct Queue {
        /// The weight of the calls that have left this queue, or passed it, and have no outcome yet.
        var dispatchedWeight = 0
        var waiting: ArraySlice<PendingCall> = []
        var askCount = 0

        var isIdle: Bool { dispatchedWeight == 0 && waiting.isEmpty }

        mutating func append(_ pending: PendingCall) {
            waiting.append(pending)
            if !pending.replies.isEmpty { askCount += 1 }
        }
    }

    private let windowWeight: Int
    private let weightLimit: Int
    /// The queues, indexed by `CallBudget.Slot`.
    private var queues: [Queue] = []
    /// The queues that are not idle.
    private var busyCount = 0
    private var dispatchedWeight = 0
    /// The slots whose waiting calls may be free to leave.
    private var changed: [Int] = []
    private(set) var waitingCount = 0

    init(_ options: DurableOptions) {
        windowWeight = Self.windowWeight(options)
        weightLimit = options.routerLimit * Call.usualWeight
    }

    static func windowWeight(_ options: DurableOptions) -> Int { max(1, options.routerLimit / 20) * Call.usualWeight }

    var isEmpty: Bool { busyCount == 0 && dispatchedWeight == 0 && waitingCount == 0 }

    /// The weight that a key may have in flight now. Its last call may exceed it.
    var window: Int {
        dispatchedWeight < weightLimit ? windowWeight : min(windowWeight, 1 + weightLimit / (busyCount + 1))
    }

    /// The waiting calls of each key that has an ask among them.
    var queuesWithAsks: [ArraySlice<PendingCall>] {
        waitingCount == 0 ? [] : queues.indices.compactMap { queues[$0].askCount > 0 ? queues[$0].waiting : nil }
    }

    /// Whether a new call may leave now.
    func isOpen(_ slot: CallBudget.Slot) -> Bool {
        let slot = Int(slot)
        return slot >= queues.count || queues[slot].waiting.isEmpty && queues[slot].dispatchedWeight < window
    }

    /// Returns whether the call may leave now. If so, call `finish` once. Otherwise it waits here.
    mutating func admit(_ pending: PendingCall) -> Bool {
        let slot = Int(pending.slot)
        guard isOpen(pending.slot) else {
            queues[slot].append(pending)
            waitingCount += 1
            return false
        }
        while queues.count <= slot { queues.append(Queue()) }
        if queues[slot].isIdle { busyCount += 1 }
        queues[slot].dispatchedWeight += pending.call.weight
        dispatchedWeight += pending.call.weight
        return true
    }

    mutating func finish(_ pending: PendingCall) {
        let slot = Int(pending.slot)
        queues[slot].dispatchedWeight -= pending.call.weight
        precondition(queues[slot].dispatchedWeight >= 0, "the call was not admitted")
        dispatchedWeight -= pending.call.weight
        if queues[slot].isIdle { busyCount -= 1 }
        if !queues[slot].waiting.isEmpty, changed.last != slot { changed.append(slot) }
    }

    /// Removes and returns the calls that now fit their keys' windows. Call `finish` once for each.
    mutating func takeDispatched() -> [PendingCall] {
        var pendingCalls: [PendingCall] = []
        for slot in exchange(&changed, with: []) where !queues[slot].waiting.isEmpty {
            var queue = exchange(&queues[slot], with: Queue())
            // `window` adds one for this key.
            busyCount -= 1
            while queue.dispatchedWeight < window, let pending = queue.waiting.first {
                // A slice keeps the elements before its start until it grows.
                queue.waiting[queue.waiting.startIndex].ticket = nil
                queue.waiting.removeFirst()
                queue.dispatchedWeight += pending.call.weight
                if !pending.replies.isEmpty { queue.askCount -= 1 }
                dispatchedWeight += pending.call.weight
                pendingCalls.append(pending)
            }
            if queue.waiting.startIndex > queue.waiting.count { queue.waiting = Array(queue.waiting)[...] }
            queues[slot] = queue
            busyCount += 1
        }
        waitingCount -= pendingCalls.count
        return pendingCalls
    }

    /// Removes and returns waiting calls, oldest first. With `onlyAsks`, it skips the queues without any.
    mutating func removeWaiting(onlyAsks: Bool, where isRemoved: (PendingCall) -> Bool) -> [PendingCall] {
        guard waitingCount > 0 else { return [] }
        var removed: [PendingCall] = []
        for slot in queues.indices where queues[slot].askCount > 0 || !onlyAsks {
            let waiting = queues[slot].waiting
            guard waiting.contains(where: isRemoved) else { continue }
            queues[slot] = Queue(dispatchedWeight: queues[slot].dispatchedWeight)
            for pending in waiting {
                if isRemoved(pending) { removed.append(pending) } else { queues[slot].append(pending) }
            }
            if queues[slot].isIdle { busyCount -= 1 }
        }
        waitingCount -= removed.count
        return removed.sorted { $0.call.number < $1.call.number }
    }
}
