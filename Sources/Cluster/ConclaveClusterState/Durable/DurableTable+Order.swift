import ConclaveFaultSites

// Which sends come before a caller.
extension DurableTable {
    /// The first and the last id of the sends that a caller of this actor must wait for. The outcome of a job
    /// counts only if a send follows it.
    ///
    /// Nil if the inbox has no send, or if it is stuck: its next item has failed, waits for a full inbox, or was held
    /// by two owners that failed. Ids grow. So a caller that records the upper bound in a linearizable query may
    /// continue once the result is nil or starts above that bound, however many sends follow.
    package func awaitedSends(of actor: ActorKey) -> ClosedRange<UInt64>? {
        guard mailCount > 0, let inbox = inbox(of: actor), let first = inbox.mail.first,
            first.due == 0, inbox.waitsFor == nil, inbox.lastPlainSend > 0
        else { return nil }
        let next = inbox.timers.first.flatMap { $0.mayFire(before: first, at: .max) ? $0 : nil } ?? first
        guard next.suspectedCrashes == 0 || next.since > map[actor.shard].suspectThrough else { return nil }
        return first.id...max(first.id, inbox.lastPlainSend)
    }

    /// The id of the first send that a read must wait for, also in an inbox that is stuck. Nil if no send waits.
    package func firstUnhandledSend(of actor: ActorKey) -> UInt64? {
        guard mailCount > 0, let inbox = inbox(of: actor), inbox.lastPlainSend > 0 else { return nil }
        return PlantedBug.skippedSend.fires ? awaitedSends(of: actor)?.lowerBound : inbox.mail.first?.id
    }

    /// Why the actor's next send waits, as far as the table knows.
    package func obstacle(toSendsOf actor: ActorKey) -> String? {
        guard map[actor.shard].owner != 0 else { return "no server hosts its kind" }
        guard let inbox = inbox(of: actor), let first = inbox.mail.first else { return nil }
        if let receiver = inbox.waitsFor { return "its turn waits for room in the inbox of \(receiver)" }
        guard first.due > 0 else { return nil }
        let error = history.lastError(of: actor).map { ": " + String(decoding: $0.reason, as: UTF8.self) }
        return "its turn has failed" + (error ?? "")
    }

    /// Whether a call overtakes a send, if the actor has handled its sends only up to this id.
    package func overtakesSends(of actor: ActorKey, after handled: UInt64) -> Bool {
        awaitedSends(of: actor).map { $0.upperBound > handled } ?? false
    }
}
