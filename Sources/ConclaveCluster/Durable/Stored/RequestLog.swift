/// The request ids that one actor has handled. A pure value.
///
/// The latest `keptCount` ids stay with their answers. An older id stays without them until it expires, so that a retry
/// is also safe on a busy actor. Such an actor has millions of ids, so they are packed into one array.
struct RequestLog: Sendable {
    struct Entry: Sendable {
        let id: ClusterName
        let time: Microseconds
    }

    static let keptCount = 64
    static let answerLimitBytes = 4096
    static let overheadBytes = 160

    private(set) var count = 0
    private(set) var sizeBytes = 0
    /// When the latest id was added.
    private(set) var lastTime: Microseconds = 0
    /// Each id with its time, oldest first. Those before `start` were removed.
    private var records = FieldWriter()
    private var start = 0
    /// The encoded `Verdict` of the latest ids, with their places in `records`. Empty if it was too large.
    private var answers: [(place: Int, answer: [UInt8])] = []
    /// A hash table of places in `records`, with linear probing and -1 for a free slot. A short log has none.
    private var slots: [Int] = []
    /// Includes the slots of removed ids.
    private var usedSlots = 0

    /// The time of the oldest id, if it is not among the last `keptCount`.
    var surplusSince: Microseconds? { count > Self.keptCount ? entry(at: start).entry.time : nil }

    /// Nil for an unknown id. Empty if only the id is kept.
    func answer(to id: ClusterName) -> [UInt8]? {
        place(of: id).map { place in answers.first { $0.place == place }?.answer ?? [] }
    }

    /// Passes each id with its answer to `body`, oldest first.
    func forEach(_ body: (Entry, [UInt8]) throws -> Void) rethrows {
        var place = start
        for index in answers.count - count..<answers.count {
            let (entry, end) = entry(at: place)
            try body(entry, index < 0 ? [] : answers[index].answer)
            place = end
        }
    }

    /// Does nothing if the id is known.
    mutating func remember(_ entry: Entry, answer: [UInt8]) {
        guard place(of: entry.id) == nil else { return }
        if answers.count == Self.keptCount { sizeBytes -= answers.removeFirst().answer.count }
        let place = records.bytes.count
        answers.append((place, answer))
        records.put(entry.id)
        records.put(short: entry.time)
        (count, lastTime) = (count + 1, entry.time)
        sizeBytes += Self.overheadBytes + entry.id.count + answer.count
        guard count > Self.keptCount || !slots.isEmpty else { return }
        if 4 * usedSlots < 3 * slots.count { index(entry.id, at: place) } else { compact() }
    }

    /// Removes the oldest ids while they are older than `time` and not among the last `keptCount`.
    mutating func removeSurplus(before time: Microseconds) {
        while count > Self.keptCount, case (let first, let end) = entry(at: start), first.time < time {
            (start, count) = (end, count - 1)
            sizeBytes -= Self.overheadBytes + first.id.count
        }
        if start > records.bytes.count / 2 { compact() }
    }

    private func entry(at place: Int) -> (entry: Entry, end: Int) {
        var from = FieldReader(records.bytes[place...])
        guard let entry = try? Entry(id: from.name(), time: from.short()) else {
            preconditionFailure("no request id begins at \(place)")
        }
        return (entry, from.position)
    }

    private func place(of id: ClusterName) -> Int? {
        guard !slots.isEmpty else { return answers.first { entry(at: $0.place).entry.id == id }?.place }
        var slot = id.hashValue & (slots.count - 1)
        while case let place = slots[slot], place >= 0 {
            if place >= start, entry(at: place).entry.id == id { return place }
            slot = (slot + 1) & (slots.count - 1)
        }
        return nil
    }

    private mutating func index(_ id: ClusterName, at place: Int) {
        var slot = id.hashValue & (slots.count - 1)
        while slots[slot] >= 0 { slot = (slot + 1) & (slots.count - 1) }
        slots[slot] = place
        usedSlots += 1
    }

    /// Frees the memory of removed ids, and makes a hash table that is at most half full.
    private mutating func compact() {
        if start > 0 {
            let kept = Array(records.bytes[start...])
            records = FieldWriter()
            records.put(raw: kept)
            for index in answers.indices { answers[index].place -= start }
        }
        (start, slots, usedSlots) = (0, [], 0)
        guard count > Self.keptCount else { return }
        slots = Array(repeating: -1, count: 1 << (Int.bitWidth - (2 * count - 1).leadingZeroBitCount))
        var place = 0
        while place < records.bytes.count {
            let (entry, end) = entry(at: place)
            index(entry.id, at: place)
            place = end
        }
    }
}
