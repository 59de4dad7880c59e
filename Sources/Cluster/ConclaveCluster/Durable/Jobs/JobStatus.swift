import RaftCore

/// A runner's right to run one job. It lasts until the runner reports, or until its membership ends.
struct JobClaim: Codable, Equatable, Sendable {
    let server: UInt64
    let process: UInt64
    /// Of the membership.
    let epoch: UInt64

    var holder: ServerProcess { ServerProcess(server: NodeID(server), process: process) }
}

/// How an attempt has ended.
enum JobReport: Codable, Equatable, Sendable {
    /// With the encoded message for the starter.
    case done([UInt8])
    /// Without a pause, no attempt follows.
    case failed(String, pause: Microseconds?)
    /// The job was cancelled, or its server has stopped or lost its lease. Not the job's fault.
    case released
    case trapped
}

/// The progress of one job. A pure value, stored with the job.
///
///                    ┌──── failed, released, or the claim's membership ends ────┐
///                    ▼                                                          │
///     start ──► waiting ─────────────────────claim─────────────────────────► claimed
///                    │ cancelled, or lost three times                           │ done, failed for good, trapped,
///                    └──────────────────────► ended ◄───────────────────────────┘ or not done after a cancellation
///
/// Work that ends its process leaves no report. So lost claims are counted as `TurnPlan` counts failed owners: the
/// next attempt waits for the failed server, the third runs alone, and only processes that have ended count in the end.
struct JobStatus: Codable, Equatable, Sendable {
    enum End: Codable, Equatable, Sendable {
        case done([UInt8])
        case failed(String)
        case cancelled
        case crashed
    }

    enum Decision: Equatable {
        case run
        case wait(until: Microseconds)
        /// Ask again when no other job of this server runs alone.
        case needsToRunAlone
        /// The job has lost three servers, and one of them may only be cut off.
        case waitsForFailedServer
        case end(End)
    }

    private(set) var attempts = 0
    private(set) var failures = 0
    /// No attempt begins before this time. It also orders the jobs that wait for a slot.
    private(set) var notBefore: Microseconds = 0
    private(set) var claim: JobClaim?
    /// The claims since the last failure that ended without a report. Invariant: at most three.
    private(set) var lost: [JobClaim] = []
    /// Whether a claim was ever lost, or work was abandoned. All later attempts then run with trap isolation.
    private(set) var isSuspect = false
    private(set) var isCancelled = false
    /// For operators.
    private(set) var lastError: String?

    init(startedAt time: Microseconds = 0) { notBefore = time }

    /// Repeating a claim that was granted changes nothing.
    mutating func claim(
        _ new: JobClaim,
        mayRunAlone: Bool,
        at now: Microseconds,
        lease: Microseconds,
        _ members: MemberStatus
    ) -> Decision {
        let ownership = members.ownership
        // These processes were only cut off or paused.
        func hasRejoined(_ claim: JobClaim) -> Bool {
            ownership.memberships.contains { $0.holder == claim.holder && $0.phase != .suspended }
        }
        lost.removeAll(where: hasRejoined)
        if let held = claim, held != new {
            guard ownership.membership(epoch: held.epoch) == nil else { return .wait(until: now + lease) }
            claim = nil
            if !hasRejoined(held) {
                lost += [held]
                isSuspect = true
                // The failed server gets its shards back when it rejoins, so further crashes hit the same server.
                if lost.count < 3 { notBefore = now + lease * (lost.count < 2 ? 2 : 15) }
            }
        }
        if isCancelled { return .end(.cancelled) }
        if claim == new { return .run }
        if lost.count(where: { members.hasEnded($0.holder) }) >= 3 { return .end(.crashed) }
        if now < notBefore { return .wait(until: notBefore) }
        if lost.count >= 3 { return .waitsForFailedServer }
        // A claim whose membership this replica does not know would count as lost at once.
        if ownership.membership(epoch: new.epoch) == nil { return .wait(until: now + lease) }
        if lost.count == 2, !mayRunAlone { return .needsToRunAlone }
        claim = new
        attempts += 1
        return .run
    }

    /// A value or a trap counts even if its claim has ended. Other reports then only show that their process lives.
    ///
    /// - Parameter isAbandoned: whether the work still runs. If it ends its process later, no claim is lost.
    mutating func report(_ report: JobReport, by reporter: JobClaim, isAbandoned: Bool, at now: Microseconds) -> End? {
        if case .done(let message) = report { return .done(message) }
        if report == .trapped { return .crashed }
        isSuspect = isSuspect || isAbandoned
        lost.removeAll { $0.holder == reporter.holder }
        guard claim == reporter else { return nil }
        claim = nil
        switch report {
        case _ where isCancelled: return .cancelled
        case .failed(let text, nil): return .failed(text)
        case .failed(let text, let pause?):
            failures += 1
            lost = []
            lastError = text
            notBefore = now + min(pause, DurableLimit.number)
            return nil
        case .released, .done, .trapped: return nil
        }
    }

    /// A claimed job ends only with its attempt, which may still return a value.
    mutating func cancel() -> End? {
        isCancelled = true
        return claim == nil ? .cancelled : nil
    }

    /// The wait for a failed server remains, because the work may have ended that server.
    mutating func endPause(at now: Microseconds) { if lost.isEmpty { notBefore = min(notBefore, now) } }

    /// When a runner should ask for a claim. Nil while another one holds.
    func claimsAt(_ ownership: Ownership) -> Microseconds? {
        claim.flatMap { ownership.membership(epoch: $0.epoch) } == nil ? notBefore : nil
    }
}
