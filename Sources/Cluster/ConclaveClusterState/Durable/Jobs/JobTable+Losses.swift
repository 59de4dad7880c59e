// What becomes of the claims of a process that has lost its membership.
//
// `Blame` has the rule. Jobs may run for hours, so their suspects do not simply wait for each other:
//
// 1. A process's suspects begin a few seconds apart. Other jobs do not wait for them.
// 2. A suspect that is lost beside others runs apart from them, if it had begun last or has four losses.
// 3. A suspect that outlives its `JobHistory.probation` is cleared, and the next one begins.
extension JobTable {
    /// Call this after each change of the memberships. A process that is back was only cut off or paused.
    package mutating func follow(_ ownership: Ownership) {
        func isBack(_ process: ServerProcess) -> Bool {
            ownership.membership(of: process).map { $0.phase != .suspended } ?? false
        }
        absentSince = absentSince.filter { ownership.membership(of: $0.key) == nil }
        for id in withLosses.sorted() {
            // Its verdict has waited for a server, which may be back or may have restarted.
            if self[id]?.isBlamed == true, case .delayed? = self[id]?.state { change(id) { $0.state = .waiting } }
            guard self[id]?.losses.contains(where: { isBack($0.process) }) == true else { continue }
            change(id) {
                $0.losses.removeAll { isBack($0.process) }
                if $0.preference?.server != nil { $0.preference = nil }
            }
        }
        for kind in Array(kinds.keys) {
            // A runner with claims keeps its sequence number, so that an old checkpoint cannot replace a newer one.
            let gone = kinds[kind]?.runners.keys.filter {
                ownership.membership(of: $0) == nil && kinds[kind]?.claims[$0] == nil
            }
            for process in gone ?? [] { kinds[kind]?.runners[process] = nil }
            removeIfUnused(kind)
        }
    }

    /// When `review` has something to do.
    func reviewsAt(_ ownership: Ownership) -> Microseconds? {
        absentHolders(ownership).map { endsAt(claimsOf: $0, ownership) ?? 0 }.min()
    }

    /// Ends the claims of processes that have ended, or have had no membership for two leases.
    ///
    /// A stall ends a membership too. The wait lets that process rejoin and keep its attempts.
    mutating func review(at now: Microseconds, _ ownership: Ownership) {
        pacedAt = pacedAt.filter { now.since($0.value) < JobRateLimiter.limit }
        for process in absentHolders(ownership) {
            let since = absentSince[process] ?? now
            absentSince[process] = since
            guard now >= endsAt(claimsOf: process, ownership) ?? 0 else { continue }
            absentSince[process] = nil
            lose(claimsOf: process, since: since, lease: ownership.lease)
        }
    }

    private func absentHolders(_ ownership: Ownership) -> [ServerProcess] {
        Set(kinds.values.flatMap(\.claims.keys)).filter { ownership.membership(of: $0) == nil }.sorted()
    }

    private func endsAt(claimsOf process: ServerProcess, _ ownership: Ownership) -> Microseconds? {
        let hasRestarted = ownership.membership(of: process.server) != nil
        return hasRestarted ? 0 : absentSince[process].map { $0 + 2 * ownership.lease }
    }

    private mutating func lose(claimsOf process: ServerProcess, since: Microseconds, lease: Microseconds) {
        let running = suspects[process] ?? [:]
        let last = running.max { $0.value.claim.token < $1.value.claim.token }?.key
        let ids = kinds.flatMap { kind, jobs in (jobs.claims[process]?.keys ?? []).map { ActorKey(kind: kind, key: $0) }
        }
        for id in ids.sorted() {
            let company: JobLoss.Company = id != last ? .others : running.count == 1 ? .noSuspect : .earlierSuspects
            change(id) { [version] record in
                if version.recordsJobEndings, let claim = record.claim, claim.takesSlot {
                    record.history.record(.lost, of: claim, failures: record.failures)
                    record.history.longestLostRun = max(record.history.longestLostRun, since.since(claim.grantedAt))
                }
                // The claim of a job that is blamed runs none of its code.
                if !record.isBlamed {
                    record.losses = (record.losses + [JobLoss(process: process, company: company)]).suffix(
                        JobLimit.losses
                    )
                }
                record.needsIsolation = true
                record.lastServer = process.server
                let until = min(since + record.blame.gracePeriod(lease: lease), DurableLimit.time)
                record.preference = record.isBlamed ? nil : JobRecord.Preference(server: process.server, until: until)
                record.makeWaiting()
            }
        }
    }
}

extension Ownership {
    /// The longest lease of a member.
    fileprivate var lease: Microseconds {
        (memberships.map(\.leaseNanoseconds).max() ?? LeaseTimes.allowedNanoseconds.lowerBound).microseconds
    }
}
