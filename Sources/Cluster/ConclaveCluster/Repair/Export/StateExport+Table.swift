import ConclaveClusterState

// The pages of an export as cells.
extension StateExport {
    /// How many states are searched for the fields of an optional struct.
    private static let sampleLimit = 100_000

    /// A line has all that is stored, but a row has only the fields of this server's type.
    var readerType: ReaderType {
        ReaderType {
            try await withType(kind.bytes.revision) { $0?.readerDigest ?? 0 }
        } decode: { [replica = repairs.cluster.replica] changes in
            let rows = changes.compactMap { change in change.stored.map { (actor: change.actor, state: $0) } }
            return try await withType(Self.digest(of: rows)) { $0?.decode(changes, in: replica) ?? changes }
        }
    }

    /// The columns of the kind's type. They depend neither on the filter nor on the position.
    ///
    /// Only a value shows the fields of a struct. So for an optional one, this decodes a state that has a value.
    func columnsOfType() async throws -> [String] {
        guard let type = repairs.type(of: kind) else { return [] }
        let shards = try await repairs.read(timeout) { [kind] in $0.states(of: kind) }
        let initial = try await withType(kind.bytes.revision) { typed in
            typed == nil ? nil : try? StateCells(of: type.init())
        }
        var columns = initial?.cells.map(\.column) ?? []
        var waiting = initial?.unseen ?? []
        var searched: Set<String> = []
        while let column = waiting.popLast(), searched.count < ExportTable.columnLimit {
            guard searched.insert(column).inserted, let path = try? StatePath(column),
                let row = try await sample(with: StateField(path), in: shards)
            else { continue }
            for sample in try await cells(of: [row]) where sample.isTyped {
                columns += sample.cells.map(\.column)
                waiting += sample.unseen
            }
        }
        return columns
    }

    func table(of rows: [Row], _ removals: ArraySlice<RemovedKey>, columns: [String]) async throws -> ExportTable {
        let hasChanges = request.source != .copy
        func head(_ key: ClusterName, _ change: String) -> [(column: String, cell: ExportCell)] {
            [(ExportTable.keyColumn, .text(key.text))] + (hasChanges ? [(ExportTable.changeColumn, .text(change))] : [])
        }
        let states = try await cells(of: rows)
        let stored = zip(rows, states).map { head($0.actor.key, "stored") + $1.cells }
        var table = try ExportTable(
            naming: [ExportTable.keyColumn] + (hasChanges ? [ExportTable.changeColumn] : []) + columns,
            rows: stored + removals.map { head($0.key, $0.removal.rawValue) }
        )
        table.untyped = states.count { !$0.isTyped }
        return table
    }

    private func cells(of rows: [Row]) async throws -> [StateCells] {
        try await withType(Self.digest(of: rows)) { type in
            try rows.map { try StateCells($0.state, of: $0.actor, type: type) }
        }
    }

    private func sample(with field: StateField, in shards: [[ClusterName: StoredState]]) async throws -> Row? {
        var count = 0
        for states in shards where !states.isEmpty && count < Self.sampleLimit {
            // The lowest key, so that all servers choose the same.
            if let found = states.filter({ field.hasValue(in: $0.value) }).min(by: { $0.key < $1.key }) {
                return (ActorKey(kind: kind, key: found.key), found.value)
            }
            count += states.count
            await Task.yield()
            try Task.checkCancellation()
        }
        return nil
    }
}
