import Conclave

/// The commands, or the queries, of one client that wait for their first attempt. A pure value.
///
/// A server cannot refuse a command that is in its log. So the client starts a request only if the state machine can do
/// it and the running ones by its due time. The rest waits here under the `StartRule`. Other clients also take the
/// machine's time, so a queue that is behind runs only a tenth of a timeout of work. Times are in nanoseconds.
struct ClientQueue {
    typealias ID = ClientRequests.ID

    private struct Entry {
        let id: ID
        let due: UInt64
        let margin: UInt64
    }

    /// How many requests may run before the first has been measured.
    private static let firstLimit: UInt64 = 8

    /// The most requests that may run, however quick they are.
    private let limit: UInt64
    /// May have requests that have ended.
    private var line = Ring<Entry>()
    private var waiting: Set<ID> = []
    private var running: [ID: (due: UInt64, start: UInt64)] = [:]
    private var rule = StartRule()

    init(limit: UInt64) { self.limit = limit }

    /// Returns whether the request starts now. Otherwise it waits for `next`.
    ///
    /// - Parameter workTime: what a request takes on average, if that is known.
    mutating func add(_ id: ID, timeout: UInt64, at now: UInt64, workTime: UInt64?) -> Bool {
        let margin = StartRule.margin(of: timeout)
        let entry = Entry(id: id, due: now.addingWithoutOverflow(timeout - margin), margin: margin)
        rule.recordArrival(due: entry.due)
        if waiting.isEmpty, hasRoom(for: entry, at: now, workTime) {
            running[id] = (entry.due, now)
            return true
        }
        waiting.insert(id)
        line.append(entry)
        return false
    }

    /// The next request that starts, or that the client must refuse.
    mutating func next(at now: UInt64, workTime: UInt64?) -> (id: ID, starts: Bool)? {
        while let entry = line.first, !waiting.contains(entry.id) { _ = line.popFirst() }
        guard let entry = line.first, hasRoom(for: entry, at: now, workTime) else { return nil }
        _ = line.popFirst()
        waiting.remove(entry.id)
        guard rule.allows(due: entry.due, at: now) else { return (entry.id, false) }
        running[entry.id] = (entry.due, now)
        return (entry.id, true)
    }

    func isWaiting(_ id: ID) -> Bool { !waiting.isEmpty && waiting.contains(id) }

    /// Frees the place of a request. Does nothing if it has none.
    mutating func remove(_ id: ID, at now: UInt64) {
        guard let (due, start) = running.removeValue(forKey: id) else { return _ = waiting.remove(id) }
        rule.recordEnd(due: due, from: start, to: now)
        if waiting.isEmpty, now <= due { rule.recordEmpty() }
    }

    private func hasRoom(for entry: Entry, at now: UInt64, _ workTime: UInt64?) -> Bool {
        let time = rule.isBehind ? entry.margin : max(entry.margin, entry.due - min(entry.due, now))
        let fitting = workTime.map { $0 == 0 ? .max : time / $0 } ?? Self.firstLimit
        return running.count < max(1, min(fitting, limit))
    }
}
