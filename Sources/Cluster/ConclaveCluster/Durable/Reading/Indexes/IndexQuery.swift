import ConclaveClusterState
import ConclaveText

/// The values of one query, and its way to one moment of an index.
struct IndexQuery: Sendable {
    typealias Value = (any Encodable & Sendable)?

    /// What a query has taken from one moment.
    struct Moment<Found: Sendable>: Sendable {
        let found: Found
        let selection: IndexSelection
        /// The states that the builder had not entered yet.
        let pending: [ClusterName: StoredState]
        /// Their entries.
        var lateEntries = PackedSet()
        /// The keys that cannot have entries. Empty without `skipsUnlisted`.
        var unlisted: [ClusterName: ClusterError]
    }

    /// A query decodes this many pending states itself. Otherwise steady writes of another build could starve it.
    ///
    /// If there are more, it waits for the builder.
    static let pendingLimit = 256
    /// While this many isolated calls run or have trapped, a query leaves the decoding to the builder.
    private static let decoderLimit = 4

    let directory: DurableDirectory
    let number: Int
    let definition: IndexDefinition
    let values: [Value]
    let bounds: [(SortRange.Relation, Value)]
    /// The prefix of the text in the field after `values`.
    let prefix: String?
    var awaitsSends: Bool
    let timeout: Duration
    /// Whether keys without entries are reported, and do not fail the query.
    var skipsUnlisted = false

    func run<Found: Sendable>(_ take: @escaping @Sendable (DurableTable, StateIndex, IndexSelection) -> Found)
        async throws -> Moment<Found>
    {
        var call = ReadCall(directory, timeout: timeout)
        if awaitsSends { try await call.awaitSends(toKind: definition.kind) }
        var mayDecode = true
        // Repeats once for each field whose type becomes known meanwhile, and once if it may not decode.
        while true {
            let fields = try definition.checkedFields()
            let selection = try selection(over: fields)
            let result = try await call.look(unless: "\(definition) is still being built") {
                [number, mayDecode, skipsUnlisted] table, indexes -> Result<Moment<Found>, ClusterError>? in
                let index = indexes[number]
                if !skipsUnlisted || index.isTooLarge, let failure = index.failure { return .failure(failure) }
                guard index.isReady, mayDecode || index.pending.isEmpty else { return nil }
                let pending = Dictionary(uniqueKeysWithValues: index.pendingStates.map { ($0.key, $0.state) })
                let found = take(table, index, selection)
                return .success(Moment(found: found, selection: selection, pending: pending, unlisted: index.unlisted))
            }
            var moment = try result.get()
            if !moment.pending.isEmpty, try await !enterPending(of: &moment) {
                mayDecode = false
                continue
            }
            if moment.unlisted.count > ReadLimit.keys, let first = moment.unlisted.min(by: { $0.key < $1.key }) {
                let limit = "a query skips at most \(ReadLimit.keys) keys without entries"
                throw ClusterError(.limit, "\(limit), but \(first.value)")
            }
            if definition.converter.fields.elementsEqual(fields, by: { $0.type == $1.type }) { return moment }
        }
    }

    /// Returns false beyond `decoderLimit`.
    private func enterPending<Found>(of moment: inout Moment<Found>) async throws -> Bool {
        let states: [KeyedState] = moment.pending.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
        let outcomes: [StateConverter.Outcome]
        do {
            outcomes = try await definition.converter.convert(
                states,
                for: .indexes,
                limit: Self.decoderLimit,
                directory.access
            )
        } catch let error as ClusterError where error.reason == .limit {
            return false
        }
        for (found, converted) in zip(states, outcomes) {
            switch definition.listing(of: found, converted: converted).entries {
            case .success(let entries): for entry in entries { moment.lateEntries.insert(entry) }
            case .failure(let error) where skipsUnlisted: moment.unlisted[found.key] = error
            case .failure(let error): throw error
            }
        }
        return true
    }

    private func selection(over fields: [StateField]) throws -> IndexSelection {
        let hasRange = prefix != nil || bounds.contains { $0.1 != nil }
        let usedFields = values.count + (hasRange ? 1 : 0)
        guard usedFields <= fields.count else {
            let advice = "Give at most one value for each field. A range is for the field after the last value"
            throw ClusterError(.invalid, "the query needs more fields than \(definition) has. \(advice)")
        }
        if let field = fields.prefix(usedFields).first(where: \.isUnreachable) {
            throw ClusterError(.invalid, "a query cannot use the field '\(field.path.text.excerpt)'\(field.hint)")
        }
        let equal = try zip(values, fields).map { value, field in
            try value.map { try keys(of: $0, in: field, needsOrder: false) } ?? [SortKey.null]
        }
        return IndexSelection(fields, values: equal, range: hasRange ? try range(in: fields[values.count]) : nil)
    }

    private func range(in field: StateField) throws -> SortRange {
        var range = SortRange()
        if let prefix {
            guard field.type == .text || field.type == .unseen else {
                let problem = "a prefix needs text, but the field '\(field.path.text.excerpt)' holds"
                throw ClusterError(.invalid, "\(problem) \(field.type.phrase)")
            }
            _ = try keys(of: prefix, in: field, needsOrder: true)
            range = SortRange(textPrefix: prefix)
        }
        for case (let relation, let value?) in bounds {
            let keys = try keys(of: value, in: field, needsOrder: true)
            range.narrow(to: SortRange(relation, keys[0]...keys[keys.count - 1]))
        }
        return range
    }

    private func keys(of value: any Encodable, in field: StateField, needsOrder: Bool) throws -> [SortKey] {
        let keys = try field.keys(of: value, needsOrder: needsOrder)
        guard keys.allSatisfy(IndexEntry.admits) else {
            throw ClusterError(.limit, "text for '\(field.path.text.excerpt)' has at most \(ReadLimit.textBytes) bytes")
        }
        return keys
    }
}

extension StateIndex {
    var isReady: Bool { phase == .built && pendingCount <= IndexQuery.pendingLimit }

    fileprivate var isTooLarge: Bool { if case .tooLarge = phase { true } else { false } }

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
