// Recounts what the table counts by hand. Each check reads all contents, so only simulations and tests run them.

/// Describes a count that differs from its recount. Nil if the two are equal.
func countMismatch<Count: Equatable>(of name: @autoclosure () -> String, _ kept: Count, _ recounted: Count) -> String? {
    kept == recounted ? nil : "\(name()) is \(kept), but a recount gives \(recounted)"
}

extension DurableTable {
    package var brokenInvariant: String? {
        let parts = shards.lazy.compactMap { $0.value.brokenInvariant(in: $0.key) }
        let followed = feeds.kinds.lazy.compactMap { brokenInvariant(of: $0.value, kind: $0.key) }
        if let broken = parts.min() ?? followed.min() { return broken }
        if let broken = jobs.brokenInvariant ?? repairs.brokenInvariant { return broken }
        let logs = shards.values.lazy.flatMap(\.requests.values)
        return countMismatch(of: "the table's answerBytes", answerBytes, logs.reduce(0) { $0 + $1.answerBytes })
            ?? countMismatch(of: "the table's mailCount", mailCount, shards.values.reduce(0) { $0 + $1.mailCount })
            ?? countMismatch(of: "the table's sizeBytes", sizeBytes, recountedBytes)
            ?? stuck.brokenInvariant(in: self)
    }

    private var recountedBytes: Int {
        var bytes = history.errorBytes
        var stored = DurableTable()
        for (shard, content) in shards {
            for (key, state) in content.states { stored.store(state, of: ActorKey(key, in: shard)) }
            for (key, inbox) in content.inboxes { bytes += inbox.memoryBytes(of: key) }
            for (key, log) in content.requests { bytes += log.memoryBytes(of: key) }
            bytes += content.fingerprints.count * Self.fingerprintBytes
        }
        return bytes + stored.sizeBytes
    }

    private func brokenInvariant(of feed: Feed, kind: ClusterName) -> String? {
        var changes: [KeyChange] = []
        for (shard, content) in shards where shard.kind == kind {
            changes += content.states.map { KeyChange(place: Timed(time: $1.turnAt, value: $0), state: $1) }
        }
        var deletionBytes = 0
        for shard in feed.deletions.usedShards {
            for (key, stamp) in feed.deletions.times(in: shard) {
                changes.append(KeyChange(place: Timed(time: stamp, value: key)))
                deletionBytes += Feed.deletionBytes(of: key)
            }
        }
        guard Set(changes.map(\.place.value)).count == changes.count else {
            return "a key of \(kind) has both a state and the record of a deletion"
        }
        guard changes.allSatisfy({ $0.place.time <= feed.changedAt }) else {
            return "a change of \(kind) is later than its feed's changedAt"
        }
        let expected = changes.filter { $0.place.time > feed.recentAfter }.sorted()
        let recent = feed.recent.elements { $0.place.time <= feed.recentAfter }
        guard recent.elementsEqual(expected, by: { $0.place == $1.place && $0.state == $1.state }) else {
            return "the recent changes of \(kind) differ from its states and deletions"
        }
        return countMismatch(of: "the deletionBytes of \(kind)", feed.deletionBytes, deletionBytes)
    }
}

extension DurableTable.Content {
    fileprivate func brokenInvariant(in shard: ShardID) -> String? {
        let ofInboxes = inboxes.values.lazy.compactMap(\.brokenInvariant)
        let ofRequests = requests.values.lazy.compactMap(\.brokenInvariant)
        let sends = inboxes.values.reduce(0) { $0 + $1.mailCount }
        let broken = ofInboxes.min() ?? ofRequests.min() ?? countMismatch(of: "mailCount", mailCount, sends)
        return broken.map { "in shard \(shard.index) of \(shard.kind), \($0)" }
    }
}
