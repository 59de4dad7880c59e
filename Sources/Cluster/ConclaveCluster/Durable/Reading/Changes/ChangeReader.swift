import Conclave
import ConclaveClusterState
import ConclaveRaft

/// One iteration of `StoredChanges`. It begins with `follow`.
///
/// Only the first round needs a majority. Each later one shows a later moment of this server's replica.
struct ChangeReader: Sendable {
    /// What the table says at the moment of a round.
    private struct Moment: Sendable {
        let feedID: UInt64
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
    /// Nil after a current page.
    private var round: ChangeRound?
    /// Nil before `follow`.
    private var progress: Progress?
    private var tableOrigin: String?

    private var access: ReadAccess { directory.access }

    init(_ directory: DurableDirectory, kind: ClusterName) {
        self.directory = directory
        self.kind = kind
    }

    // MARK: The first round

    mutating func follow(after text: String?, requiresKnownKind: Bool, timeout: Duration) async throws {
        let start = try text.map(ChangePosition.read)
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
        var moment = try await call.look(lookup(after: start?.position))
        let origin = ChangePosition.origin(ofFeed: moment.feedID, kind: kind, restoreTime: restoreTime)
        // A position from the future shows that older data was put back by other means than a restore.
        if let start, start.origin != origin || start.position.isLater(than: moment.changedAt) {
            throw ClusterError.foreignPosition
        }
        try await beginRound(at: &moment, after: start?.position, origin: origin)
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
            let need = "to follow a kind, all servers must be running, with a release after 0.5.0"
            throw ClusterError(.incompatible, "\(need); \(error)")
        } catch let error as NotDone where error.reason == .diskFull || error.reason == .outOfMemory {
            throw ClusterError(.limit, "the cluster cannot begin to follow \(kind); \(error)")
        } catch {
            // The command can be repeated, so an unknown outcome is like a timeout.
            throw access.standing.callError(timedOut: true)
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
        return StoredChanges.Page(
            changes: changes.map { StoredChanges.Change(kind: kind, name: $0.place.value, stored: $0.state) },
            end: position.text(origin: old.origin),
            remainingCount: remainingCount,
            origin: tableOrigin
        )
    }

    private mutating func awaitRound(after progress: Progress) async throws {
        let view = access.replica.view
        try await view.changeWaits.wait(for: kind, after: progress.roundEnd, at: access.local.now)
        let lookup = lookup(after: progress.position)
        var found = view.reads.attempt(lookup)
        if found == nil {
            defer { noteEndOfWait() }
            found = try await view.reads.wait(for: lookup)
        }
        guard var moment = found.take() else { throw access.standing.callError(timedOut: false) }
        try await beginRound(at: &moment, after: progress.position, origin: progress.origin)
    }

    /// The lookup returns nil until this server's replica has the feed.
    private func lookup(after position: ChangePosition?) -> ReplicaReads.Lookup<Moment> {
        { [kind] table, _ in
            table.feeds.kinds[kind].map { feed in
                Moment(
                    feedID: feed.id,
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
