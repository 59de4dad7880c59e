import Conclave
import ConclaveClusterState

/// One export, from one moment. It holds the states of that moment, which share their memory with the table until a
/// turn changes them.
///
/// It collects the states, filters them, and then makes pages. Each call of `nextPage` does a part that fits into a
/// request.
struct StateExport: Sendable {
    typealias Row = (actor: ActorKey, state: StoredState)
    typealias RemovedKey = (key: ClusterName, removal: StateLine.Removal)

    private enum Stage {
        case new
        /// A mistake in the filter must not begin to follow the kind.
        case checkingFilter(SearchCursor)
        case collecting(FeedCollector)
        case filtering(SearchCursor)
        case paging
        case done
    }

    /// A call begins no further part of the preparation after this time.
    private static let budget = Duration.seconds(2)

    let repairs: DurableRepairs
    let request: ExportRequest
    let kind: ClusterName
    let timeout: Duration
    /// The last key with a state that a page has had.
    private(set) var last: ActorKey?

    private var stage = Stage.new
    /// The states, by the index of their shard.
    private var shards = [[ClusterName: StoredState]](repeating: [:], count: ShardID.count)
    /// Keys that the reader of an earlier export must remove.
    private var removed: [ClusterName: StateLine.Removal] = [:]
    /// The keys in `removed` that no page has had.
    private var waitingRemovals: ArraySlice<RemovedKey> = []
    private var origin: String?
    private var position: String?
    private var total = 0
    private var hasBegun: Bool

    /// - Parameter after: leaves out the keys up to this one, in the order of the pages.
    init(_ request: ExportRequest, after: String? = nil, _ repairs: DurableRepairs, timeout: Duration) throws {
        let kind = try ClusterName(ofActors: request.kind)
        self.repairs = repairs
        self.request = request
        self.kind = kind
        self.timeout = timeout
        last = try after.map { ActorKey(kind: kind, key: try ClusterName($0, as: "a key")) }
        hasBegun = after != nil
    }

    var isDone: Bool { if case .done = stage { true } else { false } }

    /// The result has no `next`. After an error, this value must not be used again.
    mutating func nextPage() async throws -> ExportPage {
        let clock = repairs.cluster.system.clock
        let deadline = clock.now.advanced(by: Self.budget)
        repeat {
            switch stage {
            case .new where request.source == .copy:
                try await copy()
                // Without a filter, a copy has no empty pages.
                if request.filter == nil { return try await page() }
            case .new: stage = .checkingFilter(SearchCursor())
            case .checkingFilter(let cursor):
                let next = try await filter(from: cursor, budget: clock.now.duration(to: deadline))
                stage = next.map(Stage.checkingFilter) ?? .collecting(makeCollector())
            case .collecting(let collector): if let moment = try await collector.moment(by: deadline) { take(moment) }
            case .filtering(let cursor):
                let next = try await filter(from: cursor, budget: clock.now.duration(to: deadline))
                if let next { stage = .filtering(next) } else { beginPages() }
            case .paging: return try await page()
            case .done: preconditionFailure("the export has had its last page")
            }
        } while clock.now < deadline
        return ExportPage()
    }

    // MARK: Preparing

    /// Takes the table's own dictionaries, so its time does not depend on the number of keys.
    private mutating func copy() async throws {
        let (states, origin, isKnown) = try await repairs.read(timeout) { [kind] table in
            let isKnown = table.map.kinds[kind] != nil || table.shards.keys.contains { $0.kind == kind }
            return (table.states(of: kind), table.origin, isKnown)
        }
        guard isKnown || repairs.type(of: kind) != nil else {
            throw ClusterError(.notFound, "the cluster has no kind \(kind)")
        }
        take(FeedCollector.Moment(shards: states, origin: origin))
    }

    private func makeCollector() -> FeedCollector {
        var changes = repairs.cluster.durableActors.changes(of: request.kind, after: start, timeout: timeout)
        if request.isTable { changes.type = readerType }
        return FeedCollector(changes, in: repairs.cluster.system)
    }

    private mutating func take(_ moment: FeedCollector.Moment) {
        shards = moment.shards
        for key in moment.deleted { removed[key] = .deleted }
        position = moment.position
        origin = moment.origin
        if request.filter == nil { beginPages() } else { stage = .filtering(SearchCursor()) }
    }

    /// Removes the states that do not match. Returns where to continue, or nil at the end.
    private mutating func filter(from cursor: SearchCursor, budget: Duration) async throws -> SearchCursor? {
        guard let filter = request.filter else { return nil }
        let directory = repairs.cluster.durableActors
        var search = KeySearch(filter, from: cursor, in: directory, budget: budget, timeout: timeout)
        let (matches, next) = try await search.select(from: shards)
        for (index, keys) in matches {
            if start != nil {
                for key in shards[index].keys where !keys.contains(key) { removed[key] = .unmatched }
            }
            shards[index] = shards[index].filter { keys.contains($0.key) }
        }
        return next
    }

    /// The position of an earlier export.
    private var start: String? { if case .changes(let position) = request.source { position } else { nil } }

    private mutating func beginPages() {
        waitingRemovals = removed.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }[...]
        removed = [:]
        total = shards.reduce(waitingRemovals.count) { $0 + $1.count }
        stage = .paging
    }

    // MARK: Pages

    private mutating func page() async throws -> ExportPage {
        let (rows, isFull) = nextRows()
        let removals = waitingRemovals.prefix(isFull ? 0 : DurableRepairs.partLines - rows.count)
        waitingRemovals.removeFirst(removals.count)
        if !isFull, waitingRemovals.isEmpty { stage = .done }
        var page = ExportPage(total: total, position: isDone ? position : nil)
        if request.isTable {
            page.table = try await table(of: rows, removals, columns: hasBegun ? [] : columnsOfType())
        } else {
            page.rows = try await lines(of: rows, removals)
        }
        last = rows.last?.actor ?? last
        hasBegun = true
        return page
    }

    /// The keys are in the order of their shards, so a page sorts only a few of them.
    private func nextRows() -> ([Row], isFull: Bool) {
        var rows: [Row] = []
        var bytes = 0
        let limit = DurableRepairs.partLines
        for index in (last?.shard.index ?? 0)..<ShardID.count {
            let shard = ShardID(kind: kind, index: index)
            let after = last?.shard == shard ? last?.key : nil
            var lowest = Lowest<(key: ClusterName, value: StoredState)>(limit: limit + 1) { $0.key < $1.key }
            for entry in shards[index] where after.map({ $0 < entry.key }) != false { lowest.add(entry) }
            for (key, state) in lowest.sorted {
                if rows.count == limit || bytes >= DurableRepairs.partBytes { return (rows, true) }
                rows.append((ActorKey(key, in: shard), state))
                bytes += state.bytes.count
            }
        }
        return (rows, false)
    }

    private func lines(of rows: [Row], _ removals: ArraySlice<RemovedKey>) async throws -> [String] {
        let count = rows.count + removals.count
        let marks = (0..<count).map { index -> StateLine.Mark? in
            let begins = !hasBegun && index == 0
            let ends = isDone && index == count - 1
            return begins == ends ? nil : begins ? .begins : .ends
        }
        let states = try await withType(Self.digest(of: rows)) { [origin] type in
            zip(rows, marks).map { StateLine.text(of: $0.state, $0.actor, type: type, cluster: origin, mark: $1) }
        }
        return states + zip(removals, marks.dropFirst(rows.count)).map { $0.removal.line(of: $0.key, mark: $1) }
    }

    // MARK: The program's code

    static func digest(of rows: [Row]) -> UInt64 { rows.flatMap { $0.actor.key.bytes + $0.state.bytes }.revision }

    /// Calls `body` with this server's type, in isolation. If that traps, it calls `body` again with nil.
    func withType<Value: Sendable>(
        _ input: UInt64,
        _ body: @escaping @Sendable ((any DurableBehavior.Type)?) throws -> Value
    ) async throws -> Value {
        let type = repairs.type(of: kind)
        do {
            return try await repairs.cluster.isolated(input, limit: RepairResources.coderLimit / 2, timeout: timeout) {
                try body(type)
            }
        } catch let error where error is CoderTrap || (error as? ClusterError)?.reason == .limit {
            return try body(nil)
        }
    }
}
