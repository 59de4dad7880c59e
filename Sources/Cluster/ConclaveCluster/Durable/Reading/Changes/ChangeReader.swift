import Conclave
import ConclaveClusterState
import ConclaveRaft

/// One iteration of `StoredChanges`. It begins with `follow`.
///
/// Only the first round needs a majority. Each later one shows a later moment of this server's replica.
struct ChangeReader: Sendable {
    /// What the table says at the moment of a round.
    private struct Moment: Sendable {
        let changedAt: Microseconds
        let droppedThrough: Microseconds
        let tableOrigin: String?
        var source: ChangeRound.Source?
    }

    private struct Progress {
        /// See `ChangePosition.origin`.
        let origin: UInt64
        var position: ChangePosition
        /// The feed's `changedAt` at the moment of the round.
        let roundEnd: Microseconds
    }

    private let directory: DurableDirectory
    private let kind: ClusterName
    private let type: ReaderType?
    private var typeDigest: UInt64?
    private var unread = SkippedFields()
    /// Nil after a current page.
    private var round: ChangeRound?
    /// Nil before `follow`.
    private var progress: Progress?
    private var tableOrigin: String?

    private var access: ReadAccess { directory.access }

    init(_ directory: DurableDirectory, kind: ClusterName, type: ReaderType?) {
        self.directory = directory
        self.kind = kind
        self.type = type
    }

    // MARK: The first round

    mutating func follow(after text: String?, requiresKnownKind: Bool, timeout: Duration) async throws {
        let start = try text.map(ChangePosition.read)
        let typed = try start.flatMap { try TypedPosition(stored: $0.position) }
        typeDigest = try await type?.digest()
        let beganAt = access.local.now
        var call = ReadCall(directory, timeout: timeout)
        let (isFollowed, isKnown) = try await call.look { [kind] table, _ in
            table.feeds.kinds[kind] != nil ? (true, true) : (false, table.knows(kind))
        }
        if !isFollowed {
            guard start == nil else { throw ClusterError.foreignPosition }
            guard isKnown || !requiresKnownKind || hasType else { throw unknownKind }
            try await beginFeed(timeout: max(timeout - .nanoseconds(access.local.now.since(beganAt)), .milliseconds(1)))
        }
        let stamp = typed?.roundEnd ?? start?.position.latestStamp ?? 0
        // Such a stamp shows that older data was put back by other means than a restore.
        let (feedID, isLost) = try await call.look { [kind] table, _ in
            table.feeds.kinds[kind].map { ($0.id, stamp > $0.changedAt || $0.gaps.contains(stamp)) }
        }
        let origin = ChangePosition.origin(ofFeed: feedID, kind: kind, restoreTime: restoreTime)
        if let start, start.origin != origin || isLost { throw ClusterError.foreignPosition }
        var position = start?.position
        if let typed { position = try await continuation(of: typed, &call) }
        // Decoding states again must not use up the time for a majority.
        if typed?.unread != nil { call = ReadCall(directory, timeout: timeout) }
        var moment = try await call.look(lookup(after: position))
        try await beginRound(at: &moment, after: position, origin: origin)
        if let hash = typed?.keyHash, position == typed?.position, let cursor = position?.cursor {
            round?.skip(throughKeyWithHash: hash, from: cursor)
        }
    }

    /// Goes back to the first state that this reader may read differently than the one that has saved the position.
    private mutating func continuation(of saved: TypedPosition, _ call: inout ReadCall) async throws -> ChangePosition {
        if let typeDigest, typeDigest != saved.type { return saved.position.rewound(to: 0) }
        guard let summary = saved.unread else { return saved.position }
        let rewound = saved.position.rewound(to: summary.firstStamp)
        var states = try await ChangeRound(call.look(lookup(after: rewound)).source ?? .recent([]), after: rewound)
        var found = SkippedFields()
        var byText = SkippedFields()
        // The state that has shown a field may have changed since, so later states count too.
        while states.count > 0 {
            for change in try await decode(states.takePage(access.registry.options.feedLimits)) {
                found.add([change])
                if byText.summary?.digest != summary.digest { byText.addByText(change) }
                guard found.summary?.digest == summary.digest else { continue }
                unread = found.beginning(at: summary.firstStamp)
                return saved.position
            }
            try Task.checkCancellation()
            await Task.yield()
        }
        // A saved position may hash texts. One text can stand for many causes, so all states were needed.
        guard byText.summary?.digest == summary.digest else { return rewound }
        unread = found.beginning(at: summary.firstStamp)
        return saved.position
    }

    private var hasType: Bool { access.registry.stateTypes.withLock { $0[kind] != nil } }

    private var unknownKind: ClusterError { ClusterError(.notFound, "the cluster has no kind \(kind)") }

    /// A restored server answers reads before its log has the restore.
    private var restoreTime: Microseconds? {
        if case .restored(let time)? = access.replica.pendingRestore { return time }
        return access.replica.view.ownership.restoreTime
    }

    private func beginFeed(timeout: Duration) async throws {
        let answer: ClusterAnswer
        do {
            let command = DurableCommand.follow(kind, id: access.local.process)
            answer = try await directory.client.submit(command.encoded, timeout: timeout)
        } catch let error as NotDone where error.reason == .unreadable {
            throw ClusterError(.incompatible, "the cluster cannot follow \(kind) yet. Finish its upgrade; \(error)")
        } catch let error as NotDone where error.reason == .diskFull || error.reason == .outOfMemory {
            throw ClusterError(.limit, "the cluster cannot begin to follow \(kind); \(error)")
        } catch {
            // The command can be repeated, so an unknown outcome is like a timeout.
            throw access.localStatus.callError(timedOut: true)
        }
        guard answer == .done else {
            throw ClusterError(.limit, "a cluster follows at most \(DurableLimit.kinds) kinds, and cannot add \(kind)")
        }
    }

    // MARK: Pages

    mutating func nextPage() async throws -> StoredChanges.Page {
        if round == nil, let progress {
            try await awaitRound(after: progress)
        } else {
            // A reader that never suspends would keep its thread from other tasks.
            await Task.yield()
        }
        try Task.checkCancellation()
        let limits = access.registry.options.feedLimits
        let changes = round?.takePage(limits) ?? []
        let remainingCount = round?.count ?? 0
        if remainingCount == 0 { round = nil }
        guard let old = progress else { preconditionFailure("a reader has not begun") }
        let last = remainingCount == 0 ? nil : changes.last
        let position = last.map { old.position.advanced(to: $0.place) } ?? ChangePosition(since: old.roundEnd)
        progress?.position = position
        let decoded = try await decode(changes)
        unread.add(decoded)
        let typed = typeDigest.map { TypedPosition(position, roundEnd: old.roundEnd, type: $0, unread: unread.summary) }
        return StoredChanges.Page(
            changes: decoded,
            end: (typed?.stored ?? position).text(origin: old.origin),
            remainingCount: remainingCount,
            origin: tableOrigin
        )
    }

    private func decode(_ changes: [KeyChange]) async throws -> [StoredChanges.Change] {
        let stored = changes.map { StoredChanges.Change(kind: kind, name: $0.place.value, stored: $0.state) }
        return try await type?.decode(stored) ?? stored
    }

    private mutating func awaitRound(after progress: Progress) async throws {
        let view = access.replica.view
        try await view.changeWaits.wait(for: kind, after: progress.roundEnd, at: access.local.now)
        let lookup = lookup(after: progress.position)
        var found = view.reads.attempt(lookup)
        if found == nil {
            defer { recordEndOfWait() }
            found = try await view.reads.wait(for: lookup)
        }
        guard var moment = found.take() else { throw access.localStatus.callError(timedOut: false) }
        try await beginRound(at: &moment, after: progress.position, origin: progress.origin)
    }

    /// The lookup returns nil until this server's replica has the feed.
    private func lookup(after position: ChangePosition?) -> ReplicaReads.Lookup<Moment> {
        { [kind] table, _ in
            table.feeds.kinds[kind].map { feed in
                Moment(
                    changedAt: feed.changedAt,
                    droppedThrough: feed.droppedThrough,
                    tableOrigin: table.origin,
                    source: ChangeRound.Source(feed, of: kind, after: position, in: table)
                )
            }
        }
    }

    /// Takes the source out of `moment`, so that the scan releases each shard that it has read.
    private mutating func beginRound(at moment: inout Moment, after position: ChangePosition?, origin: UInt64)
        async throws
    {
        let start = position ?? ChangePosition(since: moment.changedAt)
        guard start.since >= moment.droppedThrough else { throw ClusterError.expiredPosition }
        round = try await ChangeRound(moment.source.take() ?? .recent([]), after: position)
        tableOrigin = moment.tableOrigin
        progress = Progress(origin: origin, position: start, roundEnd: moment.changedAt)
    }
}

extension DurableTable {
    /// Whether a server has hosted the kind, a reader has followed it, or the table has a key of it.
    fileprivate func knows(_ kind: ClusterName) -> Bool {
        map.kinds[kind] != nil || feeds.kinds[kind] != nil || shards.keys.contains { $0.kind == kind }
    }
}
