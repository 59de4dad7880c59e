import ConclaveCoding
import ConclaveCollections

/// Tells a retry from another message with the same request id. A part is 0 if it is unknown or not compared.
@usableFromInline
package struct MessageDigest: Equatable, Sendable {
    @usableFromInline var caseName: UInt32
    @usableFromInline var arguments: UInt32

    @inlinable
    package init(caseName: UInt32 = 0, arguments: UInt32 = 0) {
        self.caseName = caseName
        self.arguments = arguments
    }

    /// What differs, in words. Nil if both may be the same message.
    package func difference(to other: Self) -> String? {
        func differ(_ a: UInt32, _ b: UInt32) -> Bool { a != b && a != 0 && b != 0 }
        if differ(caseName, other.caseName) { return "another case" }
        return differ(arguments, other.arguments) ? "other arguments" : nil
    }
}

/// The request ids that one actor has handled, with their answers. A pure value.
///
/// The latest `keptCount` ids outlast the retention. An older id stays until it expires, so that a retry is also safe
/// on a busy actor. Such an actor has millions of ids, so they are packed into one array.
@usableFromInline
package struct RequestLog: Sendable {
    struct Entry: Sendable {
        let id: ClusterName
        let time: Microseconds
        var digest = MessageDigest()
    }

    /// A request that was done. The answer is an encoded `CallOutcome`, or empty if only the id is kept.
    package typealias Done = (digest: MessageDigest, answer: [UInt8])

    static let keptCount = 64
    /// All answers to one message, and the bytes between them.
    static let answerLimitBytes = DurableLimit.messageBytes + (4 << 10)
    /// The limit in a table without `keepsAllAnswers`.
    package static let shortAnswerLimitBytes = 4096
    /// The `CallOutcome` whose only answer is `Done`. Most ids have it, and it takes only a flag in their entries.
    static let usualAnswer: [UInt8] = {
        var writer = FieldWriter()
        writer.put(raw: [1, 1, 1])
        writer.put(blob: WireFormat.record([:]))
        return writer.bytes
    }()
    /// A longer log has a hash table.
    private static let scannedCount = 256

    private(set) var count = 0
    private var entryBytes = 0
    /// When the latest id was added.
    private(set) var lastTime: Microseconds = 0
    /// The `tag` of each id, oldest first. It may begin with those of removed ids.
    package private(set) var tags: [UInt16] = []
    /// Each entry, oldest first. Those before `start` were removed.
    private var records = FieldWriter()
    private var start = 0
    /// The answers that are not usual, with the places of their ids in `records`. Those before `firstAnswer` are gone.
    private var answers: [(place: Int, answer: [UInt8])] = []
    private var firstAnswer = 0
    /// The ids from this place on, and their number. Earlier ones have lost even a usual answer: see `keepLastAnswers`.
    private var answered = (place: 0, count: 0)
    /// The memory of `answers`. A changed log may still share it.
    private(set) var answerBytes = 0
    /// A hash table of places in `records`, with linear probing and -1 for a free slot. It keeps removed ids.
    private var slots: [Int] = []

    /// The time of the oldest id.
    var firstTime: Microseconds? { count > 0 ? entry(at: start).entry.time : nil }

    /// The time of the oldest answer that takes memory.
    var firstAnswerTime: Microseconds? { answerCount > 0 ? entry(at: answers[firstAnswer].place).entry.time : nil }

    var answerCount: Int { answers.count - firstAnswer }

    /// With the headers of its arrays, and its places in the table and in the queues.
    func memoryBytes(of key: ClusterName) -> Int {
        guard count > 0 else { return 0 }
        let parts = (answerCount > 0 ? 3 : 2) * (DueQueue.memoryBytes(of: key) + MemoryCost.array(1))
        return MemoryCost.slot(Self.self, for: key) + parts + entryBytes + answerBytes
    }

    /// What a change copies if another value shares this log.
    var arrayBytes: Int {
        let elementBytes = answers.count * MemoryCost.element((Int, [UInt8]).self)
        return 3 * MemoryCost.array(1) + records.bytes.count + 2 * tags.count + 8 * slots.count + elementBytes
    }

    /// An id has about 20 further bytes in `records` and `tags`, and three of `slots`.
    private static func memoryBytes(id: ClusterName) -> Int { (id.count + 20) * 3 / 2 + 24 }

    static func memoryBytes(answer: [UInt8]) -> Int {
        2 * MemoryCost.element((Int, [UInt8]).self) + MemoryCost.array(answer.count)
    }

    var brokenInvariant: String? {
        var bytes = 0
        var ids = 0
        forEach { entry, _ in
            bytes += Self.memoryBytes(id: entry.id)
            ids += 1
        }
        let recounted = answers[firstAnswer...].reduce(0) { $0 + Self.memoryBytes(answer: $1.answer) }
        return countMismatch(of: "a request log's count", count, ids)
            ?? countMismatch(of: "a request log's entryBytes", entryBytes, bytes)
            ?? countMismatch(of: "a request log's answerBytes", answerBytes, recounted)
    }

    func find(_ id: ClusterName) -> Done? {
        guard let place = place(of: id), case let found = entry(at: place) else { return nil }
        if found.isUsual { return (found.entry.digest, Self.usualAnswer) }
        let index = (firstAnswer..<answers.count).partitioningIndex { answers[$0].place >= place }
        return (found.entry.digest, index < answers.count && answers[index].place == place ? answers[index].answer : [])
    }

    /// Passes each id with its answer to `body`, oldest first.
    func forEach(_ body: (Entry, [UInt8]) throws -> Void) rethrows {
        var place = start
        var next = firstAnswer
        while place < records.bytes.count {
            let (entry, isUsual, end) = entry(at: place)
            let isKept = next < answers.count && answers[next].place == place
            try body(entry, isKept ? answers[next].answer : isUsual ? Self.usualAnswer : [])
            if isKept { next += 1 }
            place = end
        }
    }

    /// Does nothing if the id is known.
    mutating func remember(_ entry: Entry, answer: [UInt8]) {
        guard place(of: entry.id) == nil else { return }
        let place = records.bytes.count
        let isUsual = answer == Self.usualAnswer
        if !isUsual, !answer.isEmpty {
            answers.append((place, answer))
            answerBytes += Self.memoryBytes(answer: answer)
        }
        tags.append(entry.id.tag)
        records.put(entry.id)
        records.put(short: entry.time)
        records.put(entry.digest)
        records.put(byte: isUsual ? 1 : 0)
        count += 1
        answered.count += 1
        lastTime = entry.time
        entryBytes += Self.memoryBytes(id: entry.id)
        guard count > Self.scannedCount || !slots.isEmpty else { return }
        if 4 * tags.count <= 3 * slots.count { index(entry.id, at: place) } else { compact() }
    }

    /// Removes the oldest ids while they are older than `time` and not among the last `kept`.
    ///
    /// - Returns: the latest time of a removed id, or 0.
    @discardableResult
    mutating func removeSurplus(before time: Microseconds, keeping kept: Int = keptCount) -> Microseconds {
        var latest: Microseconds = 0
        while count > kept, let first = firstTime, first < time {
            latest = max(latest, first)
            removeFirst()
        }
        return latest
    }

    /// - Precondition: the log is not empty.
    @discardableResult
    mutating func removeFirst() -> (entry: Entry, answerBytes: Int) {
        let (first, _, end) = entry(at: start)
        let bytes = answered.place == start ? removeAnswerOfFirstAnswered() : 0
        start = end
        count -= 1
        entryBytes -= Self.memoryBytes(id: first.id)
        if start > records.bytes.count / 2 { compact() }
        return (first, bytes)
    }

    /// Whether `keepLastAnswers` has something to do.
    var hasOlderAnswers: Bool { answered.count > Self.keptCount }

    /// For a table without `keepsAllAnswers`: only the last `keptCount` ids keep their answers.
    mutating func keepLastAnswers() { while hasOlderAnswers { removeAnswerOfFirstAnswered() } }

    /// Returns the size of the answer.
    @discardableResult
    private mutating func removeAnswerOfFirstAnswered() -> Int {
        let (_, isUsual, end) = entry(at: answered.place)
        let isKept = answerCount > 0 && answers[firstAnswer].place == answered.place
        answered = (end, answered.count - 1)
        return isKept ? removeFirstAnswer() : isUsual ? Self.usualAnswer.count : 0
    }

    /// Keeps the id. Returns the size of the answer.
    ///
    /// - Precondition: `answerCount` is not 0.
    @discardableResult
    mutating func removeFirstAnswer() -> Int {
        let answer = exchange(&answers[firstAnswer].answer, with: [])
        answerBytes -= Self.memoryBytes(answer: answer)
        firstAnswer += 1
        if firstAnswer > answers.count / 2 { answers = Array(answers[exchange(&firstAnswer, with: 0)...]) }
        return answer.count
    }

    private func entry(at place: Int) -> (entry: Entry, isUsual: Bool, end: Int) {
        var from = FieldReader(records.bytes[place...])
        guard let entry = try? Entry(id: from.name(), time: from.short(), digest: from.digest()),
            let isUsual = try? from.flag()
        else { preconditionFailure("no request id begins at \(place)") }
        return (entry, isUsual && place >= answered.place, from.position)
    }

    private func place(of id: ClusterName) -> Int? {
        guard !slots.isEmpty else {
            var place = tags.hasTag(id.tag) ? start : records.bytes.count
            while place < records.bytes.count {
                let (entry, _, end) = entry(at: place)
                if entry.id == id { return place }
                place = end
            }
            return nil
        }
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
    }

    /// Frees the memory of removed ids, and makes a hash table that is at most half full.
    private mutating func compact() {
        if start > 0 {
            let kept = Array(records.bytes[start...])
            records = FieldWriter()
            records.put(raw: kept)
            tags = Array(tags.suffix(count))
            answered.place -= start
            answers = answers.map { [start] in ($0.place - start, $0.answer) }
        }
        start = 0
        slots = []
        guard count > Self.scannedCount else { return }
        slots = Array(repeating: -1, count: 1 << (Int.bitWidth - (2 * count - 1).leadingZeroBitCount))
        var place = 0
        while place < records.bytes.count {
            let (entry, _, end) = entry(at: place)
            index(entry.id, at: place)
            place = end
        }
    }
}

extension [UInt16] {
    /// Like `contains`. The loop has no early exit, so the compiler uses vector instructions.
    package func hasTag(_ tag: UInt16) -> Bool {
        var found: UInt16 = 0
        for other in self { found |= other == tag ? 1 : 0 }
        return found != 0
    }
}

extension FieldReader {
    /// Reads a `CallOutcome.stored`.
    mutating func storedOutcome() throws(UnreadableClusterData) -> [UInt8] {
        try take(count(atMost: RequestLog.answerLimitBytes)) { [skipsBlobs] bytes in
            if skipsBlobs { return [] }
            return bytes.elementsEqual(RequestLog.usualAnswer) ? RequestLog.usualAnswer : Array(bytes)
        }
    }
}
