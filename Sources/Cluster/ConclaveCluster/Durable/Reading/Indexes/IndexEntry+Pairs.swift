import ConclaveClusterState
import ConclaveCoding

extension IndexEntry {
    /// Whether two of the fields may lie in the same list.
    static func needsPairing(_ fields: [StateField]) -> Bool {
        let names = fields.filter { $0.listDepth > 0 }.map(\.path.topName)
        return names.count > 1 && Set(names).count < names.count
    }

    /// Like `all(for:values:)`, but the fields of one list are combined only within each element.
    static func all(for key: ClusterName, pairing fields: [StateField], in state: [UInt8]) -> [SortKey]? {
        let walk = ElementWalk(fields: fields) { field, value in
            Tuples(all: [fields.indices.map { $0 == field ? shortened(value) : SortKey() }])
        }
        let found = WireValue.read(state, fields: fields.map(\.path.topName)) { walk.result(in: $0) }
        guard let tuples = (found ?? Tuples(all: [fields.map { _ in .null }])).all else { return nil }
        return all(for: key, tuples: tuples.map { $0.reduce(SortKey(), +) }.sorted())
    }
}

private struct Tuples: Combinations {
    /// A tuple has one key for each field, which is empty for the fields of other tuples. Nil if these are too many.
    var all: Set<[SortKey]>?

    func combined(with other: Self) -> Self {
        guard let all, let others = other.all, all.count * others.count <= ReadLimit.entries else { return Self() }
        return Self(all: Set(all.flatMap { own in others.map { zip(own, $0).map { $0 + $1 } } }))
    }

    mutating func add(_ other: Self) {
        all?.formUnion(other.all ?? [])
        if other.all == nil || (all?.count ?? 0) > ReadLimit.entries { all = nil }
    }
}
