import ConclaveClusterState

/// Gives each key a window of calls in flight. Its further calls wait here, apart from the other keys'. A pure value.
///
/// While all keys together have too much in flight, a window is only an equal part of that limit. A key can always
/// have one call in flight, so it never waits for another key.
///
/// A call is in flight once it may leave for the key's owner, and weighs its size plus 4 KiB. By default, a window is 2
/// MiB or about 500 calls. The limit for all keys is 40 MiB or about 10,000 calls.
struct KeyQueues {
    /// The asks are apart, so that finding those that have timed out takes no time for a burst of sends.
    private struct Queue {
        var sends: ArraySlice<PendingCall> = []
        var asks: ArraySlice<PendingCall> = []

        var isEmpty: Bool { sends.isEmpty && asks.isEmpty }

        mutating func append(_ pending: PendingCall) {
            if pending.replies.isEmpty { sends.append(pending) } else { asks.append(pending) }
        }

        /// The numbers of one front's calls rise.
        mutating func popOldest() -> PendingCall? {
            let isAsk = (asks.first?.call.number ?? .max) < (sends.first?.call.number ?? .max)
            return isAsk ? Self.popFirst(of: &asks) : Self.popFirst(of: &sends)
        }

        private static func popFirst(of calls: inout ArraySlice<PendingCall>) -> PendingCall? {
            guard let pending = calls.first else { return nil }
            // A slice keeps the elements before its start until it grows.
            calls[calls.startIndex].claim = .unconfirmed
            calls.removeFirst()
            if calls.startIndex > calls.count { calls = Array(calls)[...] }
            return pending
        }
    }

    private let windowWeight: Int
    private let weightLimit: Int
    /// The weight of each key's calls in flight, indexed by its slot. `CallBudget` limits the number of slots.
    private var weights: [Int] = []
    /// The waiting calls, by slot. Invariant: no queue is empty.
    private var queues: [Int: Queue] = [:]
    /// The number of keys that are not idle.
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

    /// The waiting asks of each key that has any.
    var waitingAsks: [ArraySlice<PendingCall>] {
        queues.lazy.filter { !$0.value.asks.isEmpty }.sorted { $0.key < $1.key }.map(\.value.asks)
    }

    /// Whether a new call may leave now.
    func isOpen(_ slot: CallBudget.Slot) -> Bool {
        let slot = Int(slot)
        return slot >= weights.count || queues[slot] == nil && weights[slot] < window
    }

    /// Returns whether the call may leave now. If so, call `finish` once. Otherwise it waits here.
    mutating func admit(_ pending: PendingCall) -> Bool {
        let slot = Int(pending.slot)
        guard isOpen(pending.slot) else {
            queues[slot, default: Queue()].append(pending)
            waitingCount += 1
            return false
        }
        while weights.count <= slot { weights.append(0) }
        if isIdle(slot) { busyCount += 1 }
        weights[slot] += pending.call.weight
        dispatchedWeight += pending.call.weight
        return true
    }

    mutating func finish(_ pending: PendingCall) {
        let slot = Int(pending.slot)
        weights[slot] -= pending.call.weight
        precondition(weights[slot] >= 0, "the call was not admitted")
        dispatchedWeight -= pending.call.weight
        if isIdle(slot) { busyCount -= 1 }
        if queues[slot] != nil, changed.last != slot { changed.append(slot) }
    }

    /// Removes and returns the calls that now fit their keys' windows. Call `finish` once for each.
    mutating func takeDispatched() -> [PendingCall] {
        var pendingCalls: [PendingCall] = []
        for slot in exchange(&changed, with: []) {
            guard var queue = queues.removeValue(forKey: slot) else { continue }
            // `window` adds one for this key.
            busyCount -= 1
            while weights[slot] < window, let pending = queue.popOldest() {
                weights[slot] += pending.call.weight
                dispatchedWeight += pending.call.weight
                pendingCalls.append(pending)
            }
            if !queue.isEmpty { queues[slot] = queue }
            busyCount += 1
        }
        waitingCount -= pendingCalls.count
        return pendingCalls
    }

    /// Removes and returns waiting calls, oldest first.
    mutating func removeWaiting(onlyAsks: Bool, where isRemoved: (PendingCall) -> Bool) -> [PendingCall] {
        var removed: [PendingCall] = []
        for (slot, queue) in queues {
            let found = queue.asks.filter(isRemoved) + (onlyAsks ? [] : queue.sends.filter(isRemoved))
            guard !found.isEmpty else { continue }
            removed += found
            var kept = queue
            kept.asks = queue.asks.filter { !isRemoved($0) }[...]
            if !onlyAsks { kept.sends = queue.sends.filter { !isRemoved($0) }[...] }
            queues[slot] = kept.isEmpty ? nil : kept
            if isIdle(slot) { busyCount -= 1 }
        }
        waitingCount -= removed.count
        return removed.sorted { $0.call.number < $1.call.number }
    }

    private func isIdle(_ slot: Int) -> Bool { weights[slot] == 0 && queues[slot] == nil }
}
