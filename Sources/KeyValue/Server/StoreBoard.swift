import Synchronization

/// What a `KeyValueMachine` shares with the rest of its server. Any thread may use it.
package final class StoreBoard: Sendable {
    private let count = Atomic<Int>(0)
    private let currentListener = Mutex<(any StoreListener)?>(nil)

    package init() {}

    package var keyCount: Int { count.load(ordering: .relaxed) }

    func listen(_ listener: any StoreListener) { currentListener.withLock { $0 = listener } }

    func publish(_ store: KeyValueStore) { count.store(store.count, ordering: .relaxed) }
}
