// What an actor does between the beginning of a shutdown, or an ancestor's failure, and its own turn to stop.

internal import Synchronization

/// Guarded by the actor's scheduling right. Times are nanoseconds on the system's clock.
final class Forewarning {
    /// The actor's mark in a round of `CatchUp`.
    enum Mark: Equatable {
        case passed
        case behindMail(round: Int)
        /// `batchEnded` runs first, because it may send.
        case flushing
        /// The next result, or the end of the incarnation, passes the mark.
        case behindResult
    }

    var mark = Mark.passed
    /// When the actor last got a result before its stop. That is progress, as it would be during the stop.
    var lastResult: UInt64 = 0
    /// Set by a `FailedTree`.
    var chain: ResultChain?
}

/// Lets the wait for results begin before an actor's turn, so that children that poll use up their time together.
/// A pure value.
///
/// As during a stop, work that a result begins gets no time of its own, and only progress renews the wait.
struct ResultChain {
    private var since: UInt64
    private var fewestOpen: Int
    /// When the handler of the last result returned. Newer work has another cause.
    private var chainedUntil: UInt64
    private var isInResult = false

    init(open: Int, at now: UInt64) {
        since = now
        fewestOpen = open
        chainedUntil = now
    }

    /// - Parameter newest: when the newest open ask or work began.
    func startOfWait(newest: UInt64) -> UInt64 { newest > chainedUntil ? max(since, newest) : since }

    mutating func resultArrives(newest: UInt64) {
        if newest > chainedUntil, !isInResult {
            since = newest
            fewestOpen = .max
        }
        isInResult = true
    }

    mutating func handlerReturned(open: Int, at now: UInt64) {
        guard exchange(&isInResult, with: false) else { return }
        chainedUntil = now
        if open < fewestOpen { since = now }
        fewestOpen = min(fewestOpen, open)
    }
}

extension CellSideTable {
    var openResultCount: Int { asks.count + activities.work.count }

    /// Whether a result is open, or a topic's sequence has events for the actor.
    var hasOpenWork: Bool { expectsResults || activities.work.all.contains { $0.feed?.hasEvents == true } }

    /// From when the time for the open results counts at the earliest.
    var startOfResultWait: UInt64 {
        let newest = startOfNewestWork
        return forewarning?.chain?.startOfWait(newest: newest) ?? max(newest, forewarning?.lastResult ?? 0)
    }

    fileprivate var startOfNewestWork: UInt64 { max(asks.newest?.began ?? 0, activities.work.all.last?.began ?? 0) }
}

// The caller of these methods has the scheduling right.
extension ActorCell {
    func forewarn() -> Forewarning {
        let sideTable = ensureSideTable()
        let forewarning = sideTable.forewarning ?? Forewarning()
        sideTable.forewarning = forewarning
        return forewarning
    }

    /// An actor that is idle after its start does not prolong the wait.
    func recordStartInShutdown() {
        let isBusy = incarnation.pointee.isAwaiting || incarnation.pointee.needsAttention || lane?.isQuiet == false
        if isBusy || sideTable?.hasOpenWork == true { recordArrival(isSend: false) }
    }

    func placeMark(round: Int) {
        // Relaxed: a start may have set it again after the look.
        usesFastPath.store(false, ordering: .relaxed)
        guard life.phase != .terminated else { return system.catchUp.recordPassedMark(of: self, hasWork: false) }
        let forewarning = forewarn()
        forewarning.mark = .behindMail(round: round)
        if round == 1 { countForCatchUp() } else if isExemptFromCatchUp { passMark(hasWork: false) }
        guard forewarning.mark != .passed else { return }
        deliver { [self] _ in
            guard sideTable?.forewarning?.mark == .behindMail(round: round) else { return false }
            sideTable?.forewarning?.mark = .flushing
            incarnation.pointee.isFlushDue = true
            incarnation.pointee.needsAttention = true
            return false
        }
    }

    func countForCatchUp() {
        let isExempt = life.phase == .terminated || isExemptFromCatchUp
        let messages = isExempt ? 0 : countMessages()
        let reading = CatchUp.State.Reading(
            time: now,
            received: incarnation.pointee.messageCount,
            waiting: isExempt ? 0 : messages + (sideTable?.openResultCount ?? 0),
            messages: messages,
            hasReachedMark: sideTable?.forewarning?.mark == .behindResult
        )
        system.catchUp.record(reading, of: self)
        if isExempt { passMark(hasWork: false) }
    }

    /// A connection has a drain of its own. A failed agent, and a backoff without mail, may last for good.
    private var isExemptFromCatchUp: Bool {
        sideTable?.resourceOwner != nil || awaitsRestart || life.phase == .suspended && countMessages() == 0
    }

    private func countMessages() -> Int { countMessages(before: EndOfMail(of: self, isOrdered: false, isLast: false)) }

    private func passMark(hasWork: Bool) {
        guard let forewarning = sideTable?.forewarning, exchange(&forewarning.mark, with: .passed) != .passed else {
            return
        }
        system.catchUp.recordPassedMark(of: self, hasWork: hasWork)
    }

    func recordForewarnedResult(in sideTable: CellSideTable) {
        guard let forewarning = sideTable.forewarning else { return }
        if !incarnation.pointee.isClosed { forewarning.lastResult = now }
        forewarning.chain?.resultArrives(newest: sideTable.startOfNewestWork)
        if forewarning.chain != nil { incarnation.pointee.needsAttention = true }
        recordForewarnedElement()
    }

    func recordForewarnedElement() {
        let mark = sideTable?.forewarning?.mark
        if mark == .flushing || mark == .behindResult { passMark(hasWork: true) }
    }

    /// Called after a handler that needs attention.
    func recordForewarnedHandler() {
        guard let sideTable, let forewarning = sideTable.forewarning else { return }
        incarnation.pointee.isFlushDue = false
        forewarning.chain?.handlerReturned(open: sideTable.openResultCount, at: now)
        guard forewarning.mark == .flushing else { return }
        // An actor that ends may send in `stopping`.
        let goesOn = sideTable.hasOpenWork || isFinishing || life.endReason != nil
        if goesOn { forewarning.mark = .behindResult } else { passMark(hasWork: false) }
    }

    /// Called when the incarnation is over, and its monitors and links know it.
    func endForewarning() {
        guard let sideTable, sideTable.forewarning != nil else { return }
        // A key's mail goes to its next actor through the parent.
        if header.pointee.keyedRole == .key { parent?.recordArrival(isSend: false) }
        passMark(hasWork: life.phase == .suspended)
        incarnation.pointee.isFlushDue = false
        sideTable.forewarning = nil
    }
}
