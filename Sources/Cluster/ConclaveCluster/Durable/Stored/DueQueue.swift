/// The earliest time at which each actor needs attention. A pure value: equal times are ordered by key.
struct DueQueue: Sendable {
    private typealias Entry = (time: Microseconds, actor: ActorKey)

    private var times: [ActorKey: Microseconds] = [:]
    /// A binary heap. An entry whose time is not in `times` was removed, or replaced by an earlier one.
    private var heap: [Entry] = []

    /// No actor is due before this time.
    var next: Microseconds? { heap.first?.time }

    /// Does nothing if the actor already has an earlier time.
    mutating func add(_ actor: ActorKey, at time: Microseconds) {
        guard time < times[actor] ?? .max else { return }
        times[actor] = time
        if heap.count > 2 * times.count + 64 { return heap = times.map { ($0.value, $0.key) }.sorted(by: <) }
        heap.append((time, actor))
        var child = heap.count - 1
        while child > 0, heap[child] < heap[(child - 1) / 2] {
            heap.swapAt(child, (child - 1) / 2)
            child = (child - 1) / 2
        }
    }

    mutating func remove(_ actor: ActorKey) { times[actor] = nil }

    mutating func takeDue(at now: Microseconds) -> ActorKey? {
        while let first = heap.first, first.time <= now {
            removeFirst()
            guard times[first.actor] == first.time else { continue }
            times[first.actor] = nil
            return first.actor
        }
        return nil
    }

    private mutating func removeFirst() {
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        var parent = 0
        while case var child = 2 * parent + 1, child < heap.count {
            if child + 1 < heap.count, heap[child + 1] < heap[child] { child += 1 }
            guard heap[child] < heap[parent] else { return }
            heap.swapAt(child, parent)
            parent = child
        }
    }
}
