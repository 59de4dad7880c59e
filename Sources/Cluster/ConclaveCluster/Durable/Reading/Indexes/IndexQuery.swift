import ConclaveText

/// The values of one query, and its way to one moment of an index.
struct IndexQuery {
    typealias Value = (any Encodable & Sendable)?

    /// What a query has taken from one moment.
    struct Moment<Found: Sendable>: Sendable {
        let found: Found
        let range: SortRange
        /// The states that the builder had not entered yet.
        let pending: [KeyedState]
        /// Their entries.
        var lateEntries = PackedSet()
    }

    /// A query decodes this many pending states itself. Otherwise steady writes of another build could starve it.
    static let pendingLimit = 256
    /// While this many isolated calls run or have trapped, a query leaves the decoding to the builder.
    private static let decoderLimit = 4

    let directory: DurableDirectory
    let number: Int
    let definition: IndexDefinition
    let values: [Value]
    let bounds: [(SortRange.Relation, Value)]

    func run<Found: Sendable>(
        awaitingSends: Bool,
        timeout: Duration,
        _ take: @escaping @Sendable (DurableTable, StateIndex, SortRange) -> Found
    ) async throws -> Moment<Found> {
        var call = ReadCall(directory, timeout: timeout)
        if awaitingSends { try await call.awaitSends(toKind: definition.kind) }
        var mayDecode = true
        // Repeats once for each field whose type becomes known meanwhile, and once if it may not decode.
        while true {
            let fields = try definition.checkedFields()
            let range = try range(over: fields)
            let result = try await call.look(unless: "\(definition) is still being built") {
                [number, mayDecode] table, indexes -> Result<Moment<Found>, ClusterError>? in
                let index = indexes[number]
                if let failure = index.failure { return .failure(failure) }
                guard index.isReady, mayDecode || index.pending.isEmpty else { return nil }
                return .success(Moment(found: take(table, index, range), range: range, pending: index.pendingStates))
            }
            var moment = try result.get()
            if !moment.pending.isEmpty {
                guard let late = try await entries(of: moment.pending) else {
                    mayDecode = false
                    continue
                }
                moment.lateEntries = late
            }
            if definition.converter.fields.elementsEqual(fields, by: { $0.type == $1.type }) { return moment }
        }
    }

    /// Nil beyond `decoderLimit`.
    private func entries(of pending: [KeyedState]) async throws -> PackedSet? {
        let states = pending.sorted { $0.key < $1.key }
        let outcomes: [StateConverter.Outcome]
        do {
            outcomes = try await definition.converter.convert(
                states,
                for: .indexes,
                limit: Self.decoderLimit,
                directory.parts
            )
        } catch let error as ClusterError where error.reason == .limit {
            return nil
        }
        var entries = PackedSet()
        for (found, converted) in zip(states, outcomes) {
            for entry in try definition.listing(of: found, converted: converted).entries.get() { entries.insert(entry) }
        }
        return entries
    }

    private func range(over fields: [StateField]) throws -> SortRange {
        guard values.count + (bounds.contains { $0.1 != nil } ? 1 : 0) <= fields.count else {
            let advice = "Give at most one value for each field. A range is for the field after the last value"
            throw ClusterError(.invalid, "the query needs more fields than \(definition) has. \(advice)")
        }
        var prefix = SortKey()
        for (value, field) in zip(values, fields) {
            prefix.bytes += try (value.map { try key(of: $0, in: field, needsOrder: false) } ?? .null).bytes
        }
        var range = SortRange()
        for case (let relation, let value?) in bounds {
            let key = try key(of: value, in: fields[values.count], needsOrder: true)
            range.narrow(to: SortRange(relation, key...key))
        }
        return range.following(prefix)
    }

    private func key(of value: any Encodable, in field: StateField, needsOrder: Bool) throws -> SortKey {
        let key = try field.key(of: value, needsOrder: needsOrder)
        guard IndexEntry.admits(key) else {
            throw ClusterError(.limit, "text for '\(field.path.text.excerpt)' has at most \(ReadLimit.textBytes) bytes")
        }
        return key
    }
}

extension StateIndex {
    var isReady: Bool { phase == .built && pendingCount <= IndexQuery.pendingLimit }

    /// Why all queries fail.
    var failure: ClusterError? {
        guard case .tooLarge = phase else {
            // The lowest key of a few, so that a simulation repeats.
            return phase == .built ? unlisted.prefix(1000).min { $0.key < $1.key }?.value : nil
        }
        let advice = "Raise memoryLimitBytes, remove an index, or delete keys"
        return ClusterError(.limit, "\(definition) does not fit: indexes have an eighth of the memory limit. \(advice)")
    }
}
