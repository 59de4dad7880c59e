import Conclave
import ConclaveClusterState
import ConclaveCoding
import ConclaveText

/// One part of a search through the states of a kind. It ends after `budget`, and says where the next part begins.
///
/// It works on the caller's task, in slices. While the cluster has work, it pauses between the slices, so that it takes
/// a fifth of one processor at most.
package struct KeySearch {
    /// A slice ends with the state that reaches this size. Each key counts as `keyBytes` more.
    private static let sliceBytes = 256 << 10
    private static let keyBytes = 64
    private static let pauseFactor = 4
    /// A slice may seem long only because its thread had to wait.
    private static let maximumPause = Duration.milliseconds(20)
    private static let countedValueBytes = 1000

    private var filter: KeyFilter
    /// Nil if this server has no type for the kind.
    private var converter: StateConverter?
    private let directory: DurableDirectory
    private let timeout: Duration
    private let clock: ActorClock
    private let deadline: ActorClock.Instant
    private var cursor: SearchCursor
    private var sliceBegan: ActorClock.Instant
    private var bytesOfSlice = 0
    /// Busy workers resume the task late. That time counts toward the next pauses.
    private var surplusPause = Duration.zero

    /// - Parameters:
    ///   - budget: no further shard is begun after this time.
    ///   - timeout: of each wait for a majority.
    package init(
        _ filter: KeyFilter,
        from cursor: SearchCursor,
        in directory: DurableDirectory,
        budget: Duration,
        timeout: Duration
    ) {
        self.filter = filter
        self.cursor = cursor
        self.directory = directory
        self.timeout = timeout
        clock = directory.access.local.system.clock
        sliceBegan = clock.now
        deadline = sliceBegan.advanced(by: budget)
    }

    /// The next `limit` keys, or fewer if the time is over. Parts follow the order of the shards.
    ///
    /// - Throws: `ClusterError`, with `notFound` for an unknown kind, and `invalid` for a field that no state has.
    package mutating func keys(limit: Int) async throws -> FoundKeysReport {
        var report = FoundKeysReport()
        var found = [ClusterName]()
        var isOver = !(try await confirmFields())
        var reader = try makeReader(onlyStates: !filter.isOnlyPrefix)
        reader.narrowing = filter.candidates
        while !isOver, let shard = try await next(&reader) {
            // One more than fits, to learn whether the shard has more.
            var page = Lowest<ClusterName>(limit: limit - found.count + 1, by: <)
            var unknown = [ClusterName]()
            let after = cursor.key
            func isWanted(_ key: ClusterName) -> Bool { after.map { $0 < key } != false && page.admits(key) }
            if filter.isOnlyPrefix {
                for key in shard.keys where isWanted(key) && filter.hasPrefix(key) { page.add(key) }
                bytesOfSlice += shard.count * Self.keyBytes
            } else {
                unknown = try await search(shard, reader, where: isWanted) { key, _, _ in page.add(key) }
            }
            found += page.sorted
            isOver = found.count > limit
            if isOver { found.removeLast() }
            // If the page was full before this shard, the next one begins with it.
            let last = page.sorted.dropLast().last
            report.unknownAge += unknown.count { key in !isOver || last.map { key < $0 } == true }
            if isOver { cursor.key = last ?? after } else { isOver = try await endsPart(after: shard, reader) }
        }
        report.rows = found.sorted().map(\.text)
        report.next = isOver ? cursor.text : nil
        return report
    }

    /// Counts the keys from the cursor on, until the time is over. A key counts once for each of its values at `path`.
    ///
    /// - Throws: like `keys`, and with `invalid` for too many or too long values.
    package mutating func count(by path: StatePath?) async throws -> CountReport {
        guard !filter.kind.isJob else { throw ClusterError(.invalid, "only durable actors can be counted") }
        var report = CountReport()
        var counts = [[UInt8]: Int]()
        if let path { filter.count(by: path) }
        var isOver = !(try await confirmFields())
        var reader = try makeReader(onlyStates: true)
        reader.narrowing = filter.candidates
        while !isOver, let shard = try await next(&reader) {
            let unknown = try await search(shard, reader) { _, bytes, counted in
                report.keys += 1
                if let counted { try Self.add(bytes, at: counted, to: &counts) }
            }
            report.unknownAge += unknown.count
            isOver = try await endsPart(after: shard, reader)
        }
        try report.setRows(counts)
        report.next = isOver ? cursor.text : nil
        return report
    }

    /// The matching keys of each shard of a copy, from the cursor on, until the time is over. The filter has no `idle`.
    ///
    /// - Throws: like `keys`.
    mutating func select(from copy: [[ClusterName: StoredState]]) async throws
        -> (matches: [Int: Set<ClusterName>], next: SearchCursor?)
    {
        var matches: [Int: Set<ClusterName>] = [:]
        var isOver = !(try await confirmFields())
        let reader = try makeReader(onlyStates: true)
        let kind = try ClusterName(filter.kind.stored(), as: "a kind")
        while !isOver, cursor.shard < ShardID.count {
            let shard = KeyedParts(ShardID(kind: kind, index: cursor.shard), states: copy[cursor.shard])
            var keys: Set<ClusterName> = []
            _ = try await search(shard, reader) { key, _, _ in keys.insert(key) }
            matches[shard.id.index] = keys
            isOver = try await endsPart(after: shard, reader)
        }
        return (matches, isOver ? cursor : nil)
    }

    // MARK: States

    /// Calls `match` with each matching key, and the bytes with its counted field. Returns the keys of unknown age.
    private mutating func search(
        _ shard: KeyedParts,
        _ reader: ShardReader,
        where isWanted: (ClusterName) -> Bool = { _ in true },
        match: (ClusterName, [UInt8], _ counted: StateField?) throws -> Void
    ) async throws -> [ClusterName] {
        let facts = reader.facts
        var unknown = [ClusterName]()
        var others = [KeyedState]()
        for (key, state) in shard.states {
            switch isWanted(key) ? filter.verdict(key, state, facts) : .no {
            case .no: break
            case .yes: try match(key, state.bytes, filter.counted)
            case .unknownAge: unknown.append(key)
            case .needsDecoding: others.append((key, state))
            }
            if endsSlice(state) { try await throttle(reader) }
        }
        for ((key, state), bytes) in zip(others, try await convert(others)) {
            switch filter.verdict(key, state, facts, converted: bytes) {
            case .no, .needsDecoding: break
            case .yes: try match(key, filter.counted?.type == .untyped ? state.bytes : bytes, filter.counted)
            case .unknownAge: unknown.append(key)
            }
            if endsSlice(state) { try await throttle(reader) }
        }
        return unknown
    }

    /// A state that this build cannot decode keeps its stored form, so that an operator can find it.
    private mutating func convert(_ states: [KeyedState]) async throws -> [[UInt8]] {
        guard let converter, !states.isEmpty else { return [] }
        let outcomes = try await converter.convert(states, for: .inspection, directory.access)
        if !converter.fields.elementsEqual(filter.fields, by: { $0.type == $1.type }) { try await bind(to: converter) }
        return zip(states, outcomes).map { (try? $1.get()) ?? $0.state.bytes }
    }

    private static func add(_ state: [UInt8], at field: StateField, to counts: inout [[UInt8]: Int]) throws {
        var values = [[UInt8]]()
        WireValue.read(state, fields: [field.path.topName]) { state -> Void in
            field.forEachValue(in: state, includingNil: true) { values.append(Array(field.text(of: $0).utf8)) }
        }
        if values.count != 1 { values = values.isEmpty ? [Array("null".utf8)] : Array(Set(values)) }
        for value in values {
            guard value.count <= countedValueBytes else {
                throw ClusterError(.invalid, "the field has a value of more than 1000 bytes. Count by another one")
            }
            counts[value, default: 0] += 1
        }
        guard counts.count <= CountReport.valueLimit else { throw ClusterError.tooManyValues }
    }

    // MARK: Shards

    /// Returns false if the time is over first.
    private mutating func confirmFields() async throws -> Bool {
        try await findTypes()
        var check = FieldCheck(filter, at: cursor)
        cursor.unconfirmed = check.unconfirmed
        guard check.unconfirmed != 0 else { return true }
        check.confirm(byTypesOf: filter)
        var reader = try makeReader(onlyStates: true)
        // A later part has seen a state.
        var hasStates = cursor.shard > 0
        while check.unconfirmed != 0, let shard = try await next(&reader) {
            let unseen = filter.fields.filter { $0.type == .unseen }
            let samples = shard.states.filter { _, state in unseen.contains { $0.hasValue(in: state) } }
            if !samples.isEmpty {
                _ = try await convert(samples.map { ($0.key, $0.value) })
                check.confirm(byTypesOf: filter)
            }
            for state in shard.states.values {
                hasStates = true
                WireValue.read(state.bytes) { check.look(at: $0) }
                if check.unconfirmed == 0 { break }
                if endsSlice(state) { try await throttle(reader) }
            }
            cursor.unconfirmed = check.unconfirmed
            cursor.mismatched = check.mismatched
            if check.unconfirmed != 0, hasStates, try await endsPart(after: shard, reader) { return false }
        }
        if hasStates { try check.finish(kind: filter.kind.name, declared: reader.facts.fields) }
        cursor = SearchCursor()
        cursor.unconfirmed = 0
        return true
    }

    private mutating func findTypes() async throws {
        let kind = try ClusterName(filter.kind.stored(), as: "a kind")
        let paths = filter.fields.map(\.path)
        guard !paths.isEmpty, let type = directory.access.registry.stateTypes.withLock({ $0[kind] }) else { return }
        do {
            let converter = try await isolated { try StateConverter(type, paths: paths) }
            try await bind(to: converter)
            self.converter = converter
        } catch let error as ClusterError where error.reason == .limit || error.reason == .invalid {
            directory.access.local.log(.warning, "a filter reads the states of \(kind) in their stored form: \(error)")
        }
    }

    private mutating func bind(to converter: StateConverter) async throws {
        filter = try await isolated { [filter] in
            var filter = filter
            filter.bind(to: converter)
            return filter
        }
    }

    private func isolated<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
        do { return try await directory.access.coders.run(for: .inspection, body) } catch is CoderTrap {
            throw ClusterError(.invalid, "the program's Codable code has trapped for a field or a value of this filter")
        }
    }

    private func makeReader(onlyStates: Bool) throws -> ShardReader {
        let kind = try ClusterName(filter.kind.stored(), as: "a kind")
        return ShardReader(kind, from: cursor.shard, onlyStates: onlyStates, in: directory, timeout: timeout)
    }

    private mutating func next(_ reader: inout ShardReader) async throws -> KeyedParts? {
        let before = clock.now
        guard let shard = try await reader.next() else { return nil }
        // A wait for the majority is no work.
        sliceBegan = sliceBegan.advanced(by: before.duration(to: clock.now))
        guard reader.facts.isKnown || cursor.shard > 0 else {
            let name = filter.kind.name.jsonQuoted
            throw ClusterError(.notFound, "the cluster has no kind \(name). 'conclave inspect kinds' lists its kinds")
        }
        guard filter.idle == nil || reader.facts.historyBeganAt > 0 else {
            let text = "the data has no times of turns yet. Start a server that hosts the kind, and try again"
            throw ClusterError(.incompatible, text)
        }
        return shard
    }

    /// Moves the cursor behind a shard. Returns whether the time is over, and further shards remain.
    private mutating func endsPart(after shard: KeyedParts, _ reader: ShardReader) async throws -> Bool {
        if bytesOfSlice >= Self.sliceBytes { try await throttle(reader) }
        cursor.shard = shard.id.index + 1
        cursor.key = nil
        return cursor.shard < ShardID.count && shard.count > 0 && clock.now >= deadline
    }

    // MARK: Slices

    private mutating func endsSlice(_ state: StoredState) -> Bool {
        bytesOfSlice += Self.keyBytes + state.bytes.count
        return bytesOfSlice >= Self.sliceBytes
    }

    private mutating func throttle(_ reader: ShardReader) async throws {
        let ended = clock.now
        let pause = min(sliceBegan.duration(to: ended) * Self.pauseFactor, Self.maximumPause) - surplusPause
        if reader.isClusterBusy, pause > .zero { try await clock.sleep(for: pause) } else { await Task.yield() }
        bytesOfSlice = 0
        sliceBegan = clock.now
        surplusPause = min(max(ended.duration(to: sliceBegan) - pause, .zero), Self.maximumPause)
    }
}
