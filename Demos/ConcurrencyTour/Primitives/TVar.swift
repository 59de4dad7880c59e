// The variables of transactional memory.

import Foundation

/// A variable that only the transactions of one `TransactionalMemory` read and change.
///
/// It keeps old values while a running transaction may read them, as Clojure's refs do. So readers and writers do not
/// wait for each other.
// SAFETY: `versions` is only accessed under `lock`, which is held to copy or to add one value.
final class TVar<Value: Sendable>: AnyTVar, @unchecked Sendable {
    private let lock = NSLock()
    /// The oldest value first. Each has the time of the commit that wrote it.
    private var versions: [(time: Int, value: Value)]

    init(_ value: Value) { versions = [(0, value)] }

    /// The value as of `time`, a running transaction's start.
    func value(at time: Int) -> Value {
        lock.lock()
        defer { lock.unlock() }
        return versions[newest(until: time)].value
    }

    /// Adds a value. Removes those that only transactions from before `oldest` could read.
    func add(_ value: Value, at time: Int, oldest: Int) {
        lock.lock()
        defer { lock.unlock() }
        versions.append((time, value))
        versions.removeFirst(newest(until: oldest))
        lastChange = time
    }

    private func newest(until time: Int) -> Int {
        var index = versions.count - 1
        while versions[index].time > time { index -= 1 }
        return index
    }
}

/// A variable with any type of value.
// SAFETY: `lastChange` is only accessed under the commit lock of `TransactionalMemory`.
class AnyTVar: @unchecked Sendable {
    /// The time of the commit that wrote the current value.
    fileprivate(set) final var lastChange = 0
}
