import ConclaveTestSupport
import Testing

@testable import Conclave

/// All short sequences of the events of a stop.
@Suite(.admitted(.computing)) struct StopStateTests {
    private enum Event: CaseIterable {
        case stop, closeMailbox, groupRestarts, hurry, reopen, renew
        case handlerBegins, handlerReturns, handlerAwaitsParent
        case twoResultsOpen, oneResultOpen, resultsCollected
        case shortTimePasses, longTimePasses, incarnationEnds
    }

    /// The state with what its actor knows. It performs the actions as the actor does.
    private struct Model: Hashable {
        static let allowance: UInt64 = 10

        var state = StopState.none
        var now: UInt64 = 100
        var handler: StopState.Handler?
        var handlerCount = 0
        var isCollecting = false
        var cutoff = UInt64.max
        /// The results get a whole allowance from this time.
        var lastProgress: UInt64 = 0

        mutating func apply(_ event: Event) {
            let before = state
            switch event {
            case .stop: limit()
            case .closeMailbox: state.closeMailbox()
            case .groupRestarts:
                state.closeMailbox(skippingResults: true)
                limit()
            case .hurry:
                cutoff = min(cutoff, now + 3)
                state.closeMailbox()
                limit()
            case .reopen: state.reopenMailbox()
            case .renew:
                state.renew(at: now, allowance: Self.allowance)
                handler = handler.map { StopState.Handler(number: $0.number, since: now) }
                lastProgress = now
                if state.limit != nil { limit() }
            case .handlerBegins:
                handlerCount += 1
                handler = StopState.Handler(number: handlerCount, since: now)
            case .handlerReturns:
                handler = nil
                state.handlerReturned()
            case .handlerAwaitsParent: check(isStuck: true)
            case .twoResultsOpen, .oneResultOpen: awaitResults(event == .oneResultOpen ? 1 : 2)
            case .resultsCollected:
                isCollecting = false
                perform(state.resultsCollected(newest: 0, at: now, allowance: Self.allowance))
            case .shortTimePasses, .longTimePasses: pass(event == .shortTimePasses ? 4 : 11)
            case .incarnationEnds:
                state.incarnationEnded(staysLimited: before.limit != nil, at: now)
                self = Model(state: state, now: now, handlerCount: handlerCount)
                #expect(state.isOpen)
            }
            guard event != .reopen, event != .incarnationEnds else { return }
            if Self.rank(state) < Self.rank(before) { Issue.record("\(event) leads back from \(before) to \(state)") }
            if before.limit != nil, state.limit == nil, state != .overdue { Issue.record("\(event) ends the limit") }
        }

        /// An actor that is ending gets no orders, and only one that is between two handlers looks at its results.
        func allows(_ event: Event) -> Bool {
            if state == .overdue { return event == .incarnationEnds }
            switch event {
            case .twoResultsOpen, .oneResultOpen: return handler == nil && !state.isOpen
            case .resultsCollected: return handler == nil && isCollecting
            case .handlerAwaitsParent, .handlerReturns: return handler != nil
            case .handlerBegins: return handler == nil
            default: return true
            }
        }

        static func rank(_ state: StopState) -> Int {
            switch state {
            case .none: 0
            case .finishingMail: 1
            case .awaitingResults: 2
            case .flushing: 3
            case .overdue: 4
            }
        }

        private mutating func limit() {
            state.limitHandlers(
                since: now,
                running: handler.map { .init(number: $0.number, since: now) },
                cutoff: cutoff
            )
            check()
        }

        private mutating func awaitResults(_ count: Int) {
            let skips = state.skipsResults
            let action = state.awaitResults(.init(stashed: 0, open: count), newest: now, at: now, allowance: 10)
            if (action == .flush) != skips { Issue.record("\(action) in \(state)") }
            if action == .check { lastProgress = now }
            perform(action)
        }

        private mutating func check(isStuck: Bool = false) {
            let action = state.check(handler: handler?.number, isStuck: (isStuck, false), at: now, allowance: 10)
            if action == .cancelHandler, !isStuck, now < min((handler?.since ?? now) + Self.allowance, cutoff) {
                Issue.record("a handler is cancelled early in \(self)")
            }
            perform(action)
        }

        private mutating func perform(_ action: StopState.Action) {
            switch action {
            case .wait, .flush: break
            case .check: check()
            case .cancelHandler: state.handlerCancelled()
            case .collectResults:
                if now < lastProgress + Self.allowance { Issue.record("results get too little time in \(self)") }
                isCollecting = true
            case .giveUpResults: #expect(state.skipsResults)
            }
        }

        /// Checks only when the state asks for it.
        private mutating func pass(_ time: UInt64) {
            let end = now + time
            let handlerBefore = state.limit == nil ? nil : handler
            let waits = Self.waits(state)
            while case let next = state.nextCheck(after: now, interval: 1, allowance: 10), next <= end {
                now = next
                check()
            }
            now = end
            guard time > Self.allowance else { return }
            if handlerBefore != nil, state != .overdue { Issue.record("a handler has no limit in \(self)") }
            if waits, Self.waits(state) { Issue.record("results have no limit in \(self)") }
        }

        private static func waits(_ state: StopState) -> Bool {
            if case .awaitingResults(_, let wait?) = state { wait.end != nil } else { false }
        }
    }

    @Test("a stop only moves on, and each deadline comes neither early nor never", .proves("shape-6", "stop-19"))
    func allSequences() {
        var seen: Set = [Model()]
        var newest = seen
        for _ in 0..<testSize(quick: 6, full: 8) {
            var next: Set<Model> = []
            for model in newest {
                for event in Event.allCases where model.allows(event) {
                    var changed = model
                    changed.apply(event)
                    if seen.insert(changed).inserted { next.insert(changed) }
                }
            }
            newest = next
        }
        #expect(Set(seen.map { Model.rank($0.state) }) == [0, 1, 2, 3, 4])
        #expect(seen.contains { $0.isCollecting })
    }

    @Test("failed starts add up, until no stop is asked for", .proves("stop-18"))
    func failedStarts() {
        var state = StopState.none
        state.limitHandlers(since: 0, running: .init(number: -1, since: 0))
        state.incarnationEnded(staysLimited: true, at: 6)
        #expect(state.check(handler: -1, isStuck: (false, false), at: 9, allowance: 10) == .wait)
        #expect(state.check(handler: -1, isStuck: (false, false), at: 10, allowance: 10) == .cancelHandler)
        state.incarnationEnded(staysLimited: false, at: 10)
        #expect(state == .none)
    }
}
