/// The latest repairs, and the imports that have not got their last part. A pure value, as a part of `DurableTable`.
package struct RepairTable: Sendable {
    package struct Import: Sendable {
        package let request: Repair.Request
        let kind: ClusterName
        package var nextLine: UInt64 = 1
        var lastPartAt: Microseconds = 0
        /// The progress that the import's latest part has stated.
        package var progress: [UInt8] = []
        package private(set) var entries: [ClusterName: ImportPart.Entry] = [:]
        /// The bytes that count towards `RepairLimit.importBytes`.
        private(set) var contentBytes = 0
        /// See `MemoryCost`.
        private(set) var memoryBytes = 0

        /// Returns the earlier entry of the same key, if there is one.
        mutating func add(_ entry: ImportPart.Entry) -> ImportPart.Entry? {
            contentBytes += entry.key.count + entry.state.bytes.count
            memoryBytes += MemoryCost.slot(ImportPart.Entry.self, for: entry.key)
            memoryBytes += MemoryCost.array(entry.state.bytes.count)
            return entries.updateValue(entry, forKey: entry.key)
        }
    }

    /// The oldest first. An import has a digest of its lines, or without a guard of its first key. Others have 0.
    private var done: [(request: Repair.Request, file: UInt64)] = []
    /// The one that has been idle for longest comes first.
    private(set) var imports: [Import] = []

    package var sizeBytes: Int { imports.reduce(0) { $0 + $1.memoryBytes + $1.progress.count } }

    var brokenInvariant: String? {
        imports.lazy.compactMap { kept in
            var new = Import(request: kept.request, kind: kept.kind)
            for entry in kept.entries.values { _ = new.add(entry) }
            return countMismatch(of: "an import's contentBytes", kept.contentBytes, new.contentBytes)
                ?? countMismatch(of: "an import's memoryBytes", kept.memoryBytes, new.memoryBytes)
        }.first
    }

    /// When the next import is discarded.
    var expiresAt: Microseconds? { imports.first.map { $0.lastPartAt + RepairLimit.importIdleTime } }

    package func earlier(_ id: ClusterName) -> (request: Repair.Request, file: UInt64)? {
        done.last { $0.request.id == id }
    }

    package func unfinished(_ request: Repair.Request) -> Import? { imports.first { $0.request == request } }

    /// Nil if no repair with this id was made.
    ///
    /// - Parameter file: for an import. It tells another file from a repetition.
    package func earlierResult(of request: Repair.Request, file: UInt64? = nil) -> RepairAnswer.Result? {
        guard let earlier = earlier(request.id) else { return nil }
        let isOtherFile = file.map { $0 != earlier.file } == true
        return earlier.request.digest != request.digest || isOtherFile ? .idTaken : .repeated
    }

    mutating func remember(_ request: Repair.Request, file: UInt64 = 0) {
        if done.count == RepairLimit.requests { done.removeFirst() }
        done.append((request, file))
    }

    mutating func removeExpired(at now: Microseconds) { while now >= expiresAt ?? .max { imports.removeFirst() } }

    mutating func takeImport(_ request: Repair.Request) -> Import? {
        imports.firstIndex { $0.request == request }.map { imports.remove(at: $0) }
    }

    mutating func keep(_ unfinished: Import) {
        if imports.count == RepairLimit.imports { imports.removeFirst() }
        imports.append(unfinished)
    }
}

// The records of repairs in a snapshot.
extension RepairTable {
    /// Calls `record` for each record, with the function that writes it.
    func write(_ record: ((inout FieldWriter) -> Void) throws -> Void) rethrows {
        for (request, file) in done {
            try record {
                $0.put(code: TableRecordCode.repair)
                $0.put(request)
                $0.put(file)
            }
        }
        for unfinished in imports {
            try record {
                $0.put(code: TableRecordCode.unfinishedImport)
                $0.put(unfinished.request)
                $0.put(unfinished.kind)
                $0.put(short: unfinished.nextLine)
                $0.put(short: unfinished.lastPartAt)
            }
            if !unfinished.progress.isEmpty {
                try record {
                    $0.put(code: TableRecordCode.importProgress)
                    $0.put(blob: unfinished.progress)
                }
            }
            for entry in unfinished.entries.values.sorted(by: { $0.key < $1.key }) {
                try record {
                    $0.put(code: TableRecordCode.importEntry)
                    $0.put(entry)
                }
            }
        }
    }

    mutating func readRecord(_ code: TableRecordCode, _ from: inout FieldReader) throws(UnreadableClusterData) {
        switch code {
        case .repair: remember(try from.repairRequest(), file: try from.number())
        case .unfinishedImport:
            var unfinished = try Import(request: from.repairRequest(), kind: from.name())
            unfinished.nextLine = try from.short()
            unfinished.lastPartAt = try from.short()
            keep(unfinished)
        case .importProgress:
            try from.require(!imports.isEmpty)
            imports[imports.count - 1].progress = try from.importProgress()
        case .importEntry:
            try from.require(!imports.isEmpty)
            let entry = try from.importEntry()
            try from.require(imports[imports.count - 1].add(entry) == nil)
        default: throw UnreadableClusterData()
        }
    }
}
