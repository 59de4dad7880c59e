/// Gives each key only a small window of a router's room. Its further calls wait here, apart from the other keys'.
struct KeyQueues {
    enum Admission {
        case departs
        case waits
        case refused
    }

    private struct Queue {
        /// Of the calls that have left this queue, or passed it, and have no verdict yet.
        var departedWeight = 0
        var waiting: ArraySlice<Call> = []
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
        (windowWeight, askLimit) = (options.plantedBug == .sharedRoom ? .max : window, options.routerLimit)
    }

    /// After `departs`, call `finish` once. After `waits`, call `append`.
    mutating func admit(_ call: Call) -> Admission {
        func admit(to queue: inout Queue, _ windowWeight: Int, _ askLimit: Int) -> Admission {
            guard !queue.waiting.isEmpty || queue.departedWeight >= windowWeight else {
                queue.departedWeight += call.letter.weight
                return .departs
            }
            // A sender that waits for room sends no more until then.
            guard call.ticket == nil else { return .waits }
            let sendCount = queue.waiting.count - queue.askCount
            let hasPlace = call.replies.isEmpty ? sendCount < 2 * askLimit : queue.askCount < askLimit
            return hasPlace && queue.waitingBytes < Self.limitBytes ? .waits : .refused
        }
        return admit(to: &queues[call.letter.actor, default: Queue()], windowWeight, askLimit)
    }

    mutating func append(_ call: Call) {
        queues[call.letter.actor]?.waiting.append(call)
        if !call.replies.isEmpty { queues[call.letter.actor]?.askCount += 1 }
        queues[call.letter.actor]?.waitingBytes += call.sizeBytes
        waitingCount += 1
    }

    mutating func finish(_ letter: Letter) {
        guard let index = queues.index(forKey: letter.actor) else { preconditionFailure("the call was not admitted") }
        queues.values[index].departedWeight -= letter.weight
        if !queues.values[index].waiting.isEmpty {
            if changed.last != letter.actor { changed.append(letter.actor) }
        } else if queues.values[index].departedWeight == 0 {
            queues.remove(at: index)
        }
    }

    /// Removes and returns the calls that now fit their keys' windows. Call `finish` once for each.
    mutating func takeDeparting() -> [Call] {
        var calls: [Call] = []
        for actor in exchange(&changed, with: []) {
            guard var queue = queues.removeValue(forKey: actor) else { continue }
            while queue.departedWeight < windowWeight, let call = queue.waiting.first {
                // A slice keeps the elements before its start until it grows.
                queue.waiting[queue.waiting.startIndex].ticket = nil
                queue.waiting.removeFirst()
                queue.departedWeight += call.letter.weight
                if !call.replies.isEmpty { queue.askCount -= 1 }
                queue.waitingBytes -= call.sizeBytes
                calls.append(call)
            }
            if queue.waiting.startIndex > queue.waiting.count { queue.waiting = Array(queue.waiting)[...] }
            if queue.departedWeight > 0 { queues[actor] = queue }
        }
        waitingCount -= calls.count
        return calls
    }

    /// Removes and returns waiting calls, oldest first. With `onlyAsks`, it skips the queues without any.
    mutating func removeWaiting(onlyAsks: Bool, where isRemoved: (Call) -> Bool) -> [Call] {
        guard waitingCount > 0 else { return [] }
        var removed: [Call] = []
        for actor in queues.compactMap({ $1.askCount > 0 || !onlyAsks && !$1.waiting.isEmpty ? $0 : nil }) {
            guard var queue = queues.removeValue(forKey: actor) else { continue }
            for call in exchange(&queue.waiting, with: []) {
                if isRemoved(call) { removed.append(call) } else { queue.waiting.append(call) }
            }
            queue.askCount = queue.waiting.count { !$0.replies.isEmpty }
            queue.waitingBytes = queue.waiting.reduce(0) { $0 + $1.sizeBytes }
            if queue.departedWeight > 0 || !queue.waiting.isEmpty { queues[actor] = queue }
        }
        waitingCount -= removed.count
        return removed.sorted { $0.letter.number < $1.letter.number }
    }
}
