import ConclaveClusterState

/// Gives each key a window of calls in flight. Its further calls wait here, apart from the other keys'. A pure value.
///
/// While all keys together have too much in flight, a window is only an equal part of that limit. A key can always
/// have one call in flight, so it never waits for another key.
struct KeyQueues {
    private struct Queue {
        /// Of the calls that have left this queue, or passed it, and have no outcome yet.
        var dispatchedWeight = 0
        var waiting: ArraySlice<PendingCall> = []
        var askCount = 0

        mutating func append(_ pending: PendingCall) {
            waiting.append(pending)
            if !pending.replies.isEmpty { askCount += 1 }
        }

        mutating func admit(_ pending: PendingCall, window: Int) -> Bool {
            guard waiting.isEmpty, dispatchedWeight < window else {
                append(pending)
                return false
            }
            dispatchedWeight += pending.call.weight
            return true
        }
    }

    private let windowWeight: Int
    private let weightLimit: Int
    private var queues: [ActorKey: Queue] = [:]
    private var dispatchedWeight = 0
    /// The keys whose waiting calls may be free to leave.
    private var changed: [ActorKey] = []
    private(set) var waitingCount = 0

    init(_ options: DurableOptions) {
        windowWeight = Self.windowWeight(options)
        weightLimit = options.routerLimit * Call.usualWeight
    }

    static func windowWeight(_ options: DurableOptions) -> Int { max(1, options.routerLimit / 20) * Call.usualWeight }

    var isEmpty: Bool { queues.isEmpty && dispatchedWeight == 0 && waitingCount == 0 }

    /// The weight that a key may have in flight now. Its last call may exceed it.
    var window: Int {
        dispatchedWeight < weightLimit ? windowWeight : min(windowWeight, 1 + weightLimit / (queues.count + 1))
    }

    /// Returns whether the call may leave now. If so, call `finish` once. Otherwise it waits here.
    mutating func admit(_ pending: PendingCall) -> Bool {
        let mayLeave = queues[pending.call.actor, default: Queue()].admit(pending, window: window)
        if mayLeave { dispatchedWeight += pending.call.weight } else { waitingCount += 1 }
        return mayLeave
    }

    mutating func finish(_ call: Call) {
        guard let index = queues.index(forKey: call.actor) else { preconditionFailure("the call was not admitted") }
        queues.values[index].dispatchedWeight -= call.weight
        dispatchedWeight -= call.weight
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
            guard queues[actor]?.waiting.contains(where: isRemoved) == true else { continue }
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
