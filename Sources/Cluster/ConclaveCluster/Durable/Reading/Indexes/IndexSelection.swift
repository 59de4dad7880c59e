import ConclaveClusterState

/// The entries of an index that a query selects.
struct IndexSelection: Sendable {
    /// The fields, with the types that were known when the values were read.
    let fields: [StateField]
    /// The joined values of the first fields, one for each of `ranges`.
    let prefixes: [SortKey]
    /// Ascending, and not overlapping. A value that equals several stored ones has one range for each.
    let ranges: [SortRange]
    /// For each of the first fields, the values that match.
    private let admitted: [[SortRange]]
    /// Whether a key may have entries in several of `ranges`.
    private let spreadsKeys: Bool

    /// - Parameters:
    ///   - values: for each of the first fields, the stored values that match, ascending.
    ///   - range: of the next field.
    init(_ fields: [StateField], values: [[SortKey]], range: SortRange?) {
        self.fields = fields
        prefixes = values.reduce([SortKey()]) { shorter, keys in
            shorter.flatMap { prefix in keys.map { prefix + $0 } }
        }
        ranges = prefixes.map((range ?? SortRange()).following)
        let equal = values.map { keys in keys.map { SortRange(.equal, $0...$0) } }
        admitted = equal + (range.map { [[$0]] } ?? [])
        spreadsKeys = zip(values, fields).contains { $0.count > 1 && $1.listDepth > 0 }
    }

    /// The least range that has all of `ranges`.
    var span: SortRange {
        var span = ranges[0]
        span.upper = ranges[ranges.count - 1].upper
        return span
    }

    /// Whether it asks for a value where no state has one yet. It then selects nothing, and its ranges may change.
    var isProvisional: Bool {
        zip(fields, admitted).contains { $0.type == .unseen && $1 != [SortRange(.equal, .null ... .null)] }
    }

    func admits(_ value: SortKey, inField field: Int) -> Bool {
        field >= admitted.count || admitted[field].contains { $0.contains(value) }
    }

    /// The lowest entries of the first `limit` keys after `position`. Nil if it must skip more than `skipLimit` others.
    func page(
        of entries: PackedSet,
        descending: Bool,
        after position: SortKey?,
        limit: Int,
        skippingAtMost skipLimit: Int = .max
    ) -> [SortKey]? {
        var page: [SortKey] = []
        for step in ranges.indices where page.count < limit {
            let number = descending ? ranges.count - 1 - step : step
            guard ranges[..<(spreadsKeys ? number : 0)].allSatisfy({ entries.count(in: $0) <= skipLimit }) else {
                return nil
            }
            let earlier = keys(before: number, in: entries)
            let available = limit - page.count
            let part = entries.page(
                of: ranges[number],
                descending: descending,
                after: position,
                limit: available + earlier.count,
                skippingAtMost: skipLimit
            )
            guard let part else { return nil }
            page += earlier.isEmpty ? part[...] : part.filter { !earlier.contains($0.listedKey) }.prefix(available)
        }
        return page
    }

    /// Calls `body` with the lowest entry of each key. It reads each entry.
    func forEachKey(in entries: PackedSet, _ body: (IndexEntry) -> Void) {
        for (number, range) in ranges.enumerated() {
            let earlier = keys(before: number, in: entries)
            entries.forEach(in: range) { bytes in
                let entry = IndexEntry(bytes: bytes)
                if entry.isFirst(in: range), earlier.isEmpty || !earlier.contains(entry.key) { body(entry) }
                return true
            }
        }
    }

    func keyCount(in entries: PackedSet, hasRepeatedKeys: Bool = true) -> Int {
        guard hasRepeatedKeys else { return ranges.reduce(0) { $0 + entries.count(in: $1) } }
        var count = 0
        forEachKey(in: entries) { _ in count += 1 }
        return count
    }

    /// The keys of lower ranges, if this one may have them too.
    private func keys(before number: Int, in entries: PackedSet) -> Set<ClusterName> {
        var keys = Set<ClusterName>()
        for range in ranges[..<(spreadsKeys ? number : 0)] {
            entries.forEach(in: range) { bytes in
                keys.insert(IndexEntry(bytes: bytes).key)
                return true
            }
        }
        return keys
    }
}
