import Conclave
import ConclaveClusterState

/// The states that reads of keys have decoded lately. Any thread may use it.
///
/// A value is used only for the bytes that it came from, so no commit has to remove it.
final class DecodedStates: Sendable {
    private class Kept: @unchecked Sendable {
        // SAFETY: this class and its one subclass have only constants of `Sendable` types.
        let stored: StoredState

        init(_ stored: StoredState) { self.stored = stored }

        var costBytes: Int { stored.bytes.count + 1024 }
    }

    // SAFETY: see `Kept`.
    private final class Typed<Value: Sendable>: Kept, @unchecked Sendable {
        let value: Value

        init(_ value: Value, from stored: StoredState) {
            self.value = value
            super.init(stored)
        }
    }

    /// Each generation has half of the budget. When `recent` is full, it replaces `older`.
    private struct Generations {
        var recent: [ActorKey: Kept] = [:]
        var older: [ActorKey: Kept] = [:]
        var recentBytes = 0
    }

    private let generations = Guarded(Generations())

    /// `decode` and the `deinit` of a value are the program's code, so they run without the lock.
    func value<Value: Sendable>(of actor: ActorKey, _ stored: StoredState, decode: () throws -> Value) rethrows -> Value
    {
        let kept = generations.withLock { $0.recent[actor] ?? $0.older[actor] }
        if let kept = kept as? Typed<Value>, kept.stored == stored { return kept.value }
        let new = Typed(try decode(), from: stored)
        _ = generations.withLock { all -> (Kept?, [ActorKey: Kept]) in
            var discarded: [ActorKey: Kept] = [:]
            if all.recentBytes + new.costBytes > ReadLimit.decodedBytes / 2 {
                discarded = all.older
                all = Generations(older: all.recent)
            }
            let replaced = all.recent.updateValue(new, forKey: actor)
            all.recentBytes += new.costBytes - (replaced?.costBytes ?? 0)
            return (replaced, discarded)
        }
        return new.value
    }
}
