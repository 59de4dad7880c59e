// The proxies of mapped references. A session keeps one only while the program refers to it. See `Weight`.

import Conclave

/// The originals whose weight a session may return, in the order in which it checks them.
struct WeightedOriginals {
    /// The checks of each heartbeat, besides those for new originals.
    private static let baseCheckCount = 4096

    private var originals = Ring<Original>()
    private var newCount = 0

    fileprivate mutating func add(_ original: Original) {
        originals.append(original)
        newCount += 1
    }

    /// Two checks for each new original keep pace with any rate.
    fileprivate mutating func takeCheckCount() -> Int {
        min(originals.count, Self.baseCheckCount + 2 * exchange(&newCount, with: 0))
    }

    fileprivate mutating func popFirst() -> Original? { originals.popFirst() }

    fileprivate mutating func checkLater(_ original: Original) { originals.append(original) }
}

extension Session {
    /// The caller must hold a proxy of the original, here and in the next two methods.
    func addWeight(_ weight: UInt64, to original: Original) {
        state.withLock { state in
            guard original.endReason == nil, weight > 0 else { return }
            if original.weight == 0 { state.weighted.add(original) }
            let (sum, overflows) = original.weight.addingReportingOverflow(weight)
            original.weight = overflows ? .max : sum
        }
    }

    /// Returns the weight for a message that passes the reference on. If there is too little, keeps the original.
    func takeWeight(of original: Original) -> UInt64 {
        state.withLock { _ in
            let share = Weight.share(of: original.weight)
            original.weight -= share
            if share == 0 { original.isKept = true }
            return share
        }
    }

    /// Never returns the original's weight, because a copy of its address has none.
    func keep(_ original: Original) { state.withLock { _ in original.isKept = true } }

    /// Frees the proxies that the program has dropped, and returns their weight. Called at each heartbeat.
    func releaseUnusedProxies() {
        for _ in 0..<state.withLock({ $0.weighted.takeCheckCount() }) {
            // Destroyed outside the lock.
            _ = update { state -> (original: Original, proxies: State.Proxies?)? in
                guard hasCapacityForRelease(state), let original = state.weighted.popFirst() else { return nil }
                guard original.endReason == nil, !original.isKept else { return (original, nil) }
                guard state.isUnused(original) else {
                    state.weighted.checkLater(original)
                    return nil
                }
                // A message to the export, or with its address, may still wait in any sender's lane.
                post(.release(export: original.address.export, weight: original.weight), .afterAll, &state)
                return (original, state.proxies.removeValue(forKey: original.address.export))
            }
        }
    }

    /// Releases can wait, so they must not reach the hard limit. Messages alone never take all of this capacity.
    private func hasCapacityForRelease(_ state: State) -> Bool {
        state.queue.backlog(for: .release(export: 0, weight: 0), .afterAll) < directory.options.replyLimitBytes
    }
}

extension Session.State {
    /// A thread gets a proxy only from this table or from another reference, so the result holds until the unlock.
    fileprivate mutating func isUnused(_ original: Original) -> Bool {
        // A new proxy would start with all credits, and exceed the peer's limit.
        guard original.creditsTaken == 0 else { return false }
        let export = original.address.export
        // Changes in place. If another thread has a copy of the array, the change copies the handles too.
        for index in 0..<(proxies[export]?.count ?? 0) {
            guard proxies[export]?[index].actor.isOnlyReference() == true else { return false }
        }
        return true
    }
}
