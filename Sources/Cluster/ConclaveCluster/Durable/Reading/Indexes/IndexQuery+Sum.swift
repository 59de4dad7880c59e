import Conclave
import ConclaveClusterState
import ConclaveCoding
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension IndexQuery {
    /// A sum reads this many states before it lets other tasks run.
    private static let summedStates = 256

    /// Each stored number counts once if it is in a matching entry.
    func sum(of name: String) async throws -> Decimal {
        let steps = try StatePath(name).steps
        guard let summed = definition.paths.firstIndex(where: { $0.steps == steps }) else {
            throw ClusterError(.invalid, "'\(name.excerpt)' is no field of \(definition). Add it as the last one")
        }
        // Equal elements of a list share an entry, so only the states have all their numbers.
        let moment = try await run { table, index, selection -> (PackedSet, StatesByShard?) in
            let states = selection.fields[summed].listDepth > 0 ? StatesByShard(index.definition.kind, in: table) : nil
            return (index.entries.covering(selection.span), states)
        }
        let (entries, states) = moment.found
        let selection = moment.selection
        let type = selection.fields[summed].type
        guard type.isNumber || type == .duration || type == .unseen else {
            throw ClusterError(.invalid, "the field '\(name.excerpt)' has no sum. It holds \(type.phrase)")
        }
        var sum = ExactSum()
        var matches: [KeyedState] = []
        for entries in [entries, moment.lateEntries] {
            selection.forEachKey(in: entries) { entry in
                guard let states else { return sum.add(entry.values(from: summed)) }
                let actor = ActorKey(kind: definition.kind, key: entry.key)
                if let state = states[actor] { matches.append((actor.key, state)) }
            }
        }
        let walk = ElementWalk(fields: selection.fields) { field, value in
            MatchingCombinations(isMet: selection.admits(value, inField: field), values: field == summed ? [value] : [])
        }
        let topNames = definition.paths.map(\.topName)
        for (count, found) in zip(1..., matches) {
            let bytes = indexedForm(of: found, selection.fields, topNames)
            let matching = WireValue.read(bytes, fields: topNames) { walk.result(in: $0) }
            for value in matching?.values ?? [] { sum.add(value) }
            if count.isMultiple(of: Self.summedStates) { await Task.yield() }
            try Task.checkCancellation()
        }
        guard let total = sum.decimal else {
            let advice = "It needs more than 38 digits, is too large, or includes NaN or an infinity. Narrow the query"
            throw ClusterError(.limit, "no Decimal holds the sum of '\(name.excerpt)'. \(advice)")
        }
        return total
    }

    /// The bytes from which the index has made the entries of a state. May run the program's code.
    private func indexedForm(of found: KeyedState, _ fields: [StateField], _ topNames: [[UInt8]]) -> [UInt8] {
        let converter = definition.converter
        let isPlain = WireValue.holds(in: found.state.bytes, fields: topNames) { state in
            fields.allSatisfy { $0.forEachValue(in: state) { _ in } }
        }
        if isPlain, found.state.version == converter.version { return found.state.bytes }
        // The index has decoded the state in isolation. If that has failed or trapped, it has used the stored values.
        let hasTrapped = directory.access.coders.trappedStates.withLock {
            $0[converter.kind]?.contains(found.state) == true
        }
        guard !hasTrapped else { return found.state.bytes }
        return (try? converter.convert(found, in: directory.access.replica).get()) ?? found.state.bytes
    }
}

extension IndexEntry {
    /// The entry without the values of its first fields.
    fileprivate func values(from field: Int) -> UnsafeRawBufferPointer {
        var start = 0
        func skip(_ count: Int, andThrough end: UInt8) {
            start += count
            while bytes[start] != end { start += 1 }
            start += 1
        }
        for _ in 0..<field {
            switch SortKey.Family(rawValue: bytes[start]) {
            case .null, .other, nil: start += 1
            case .bool: start += 2
            case .float, .double: start += 9
            case .text, .enumCase: skip(1, andThrough: 0)
            // Zero has only its sign. The digits of a negative number are inverted.
            case .exact where bytes[start + 1] == 1: start += 2
            case .exact: skip(4, andThrough: bytes[start + 1] == 0 ? 0xFF : 0)
            }
        }
        return UnsafeRawBufferPointer(rebasing: bytes[start...])
    }
}
