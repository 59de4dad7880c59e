import ConclaveTestSupport
import Testing

@testable import Conclave

/// Tests the decisions as values, without actors.
@Suite(.admitted(.alone)) struct SupervisionStateTests {
    typealias Action = SupervisionState.Action
    typealias Child = SupervisionState.Child

    private static let second: UInt64 = 1_000_000_000

    /// A parent with the children 1, 2, 3 and so on.
    private struct Parent {
        var state: SupervisionState
        var children: [Child]
        var now = SupervisionStateTests.second

        init(
            _ strategy: SupervisionStrategy,
            _ children: [RestartType],
            intensity: RestartIntensity = RestartIntensity(10, per: .seconds(5)),
            autoShutdown: AutoShutdown = .never,
            significant: Set<UInt64> = []
        ) {
            state = SupervisionState(
                SupervisionRules(strategy: strategy, intensity: intensity, autoShutdown: autoShutdown)
            )
            self.children = children.enumerated().map { index, restart in
                let number = UInt64(index + 1)
                return Child(number: ChildNumber(number), restart: restart, isSignificant: significant.contains(number))
            }
        }

        mutating func ended(_ child: UInt64, notBefore: UInt64 = 0) -> Action? {
            let children = children
            return state.childEnded(ChildNumber(child), notBefore: notBefore, now: now) { children }
        }
        mutating func stopped(_ child: UInt64) -> Action? {
            let children = children
            return state.childStopped(ChildNumber(child), now: now) { children }
        }
        mutating func started(_ child: UInt64) -> Action? {
            let children = children
            return state.childStarted(ChildNumber(child), now: now) { children }
        }
        mutating func gone(_ child: UInt64, byItself: Bool = false, again: Bool = false) -> Action? {
            guard let index = children.firstIndex(where: { $0.number.value == child }) else { return nil }
            var gone = children[index]
            gone.hasEnded = again
            if again { children[index] = gone } else { children.remove(at: index) }
            let children = children
            return state.childGone(gone, byItself: byItself, now: now) { children }
        }
    }

    private func stop(_ child: UInt64) -> Action { .stop(ChildNumber(child)) }
    private func start(_ child: UInt64, notBefore: UInt64 = 0) -> Action {
        .start(ChildNumber(child), notBefore: notBefore)
    }
    private func restart(_ child: UInt64) -> Action { .restart(ChildNumber(child), notBefore: 0) }

    // MARK: Strategies

    @Test("a group restart includes a child whose normal exit is reported late")
    func lateExit() {
        var state = SupervisionState(SupervisionRules(strategy: .oneForAll, intensity: .default, autoShutdown: .never))
        let ended = SupervisionState.Child(number: ChildNumber(2), restart: .transient, hasEnded: true)
        let all = [SupervisionState.Child(number: ChildNumber(1), restart: .permanent), ended]
        #expect(state.childEnded(ChildNumber(1), now: 0) { all } == .start(ChildNumber(1), notBefore: 0))
        #expect(state.childGone(ended, byItself: true, now: 0) { all } == nil)
        #expect(state.childStarted(ChildNumber(1), now: 0) { all } == .start(ChildNumber(2), notBefore: 0))
    }

    @Test("oneForOne restarts only the child that ended", .proves("restart-3"))
    func oneForOne() {
        var parent = Parent(.oneForOne, [.permanent, .permanent, .permanent])
        #expect(parent.ended(2) == restart(2))
        #expect(parent.ended(1) == restart(1))
    }

    @Test("oneForAll stops the others in reverse order, then starts all in order", .proves("restart-3"))
    func oneForAll() {
        var parent = Parent(.oneForAll, [.permanent, .permanent, .transient])
        #expect(parent.ended(2) == stop(3))
        #expect(parent.stopped(3) == stop(1))
        #expect(parent.stopped(1) == start(1))
        #expect(parent.started(1) == start(2))
        #expect(parent.started(2) == start(3))
        #expect(parent.started(3) == nil)
    }

    @Test("restForOne stops later children in reverse order, then starts them in order", .proves("restart-3"))
    func restForOne() {
        var parent = Parent(.restForOne, [.permanent, .permanent, .permanent, .permanent])
        #expect(parent.ended(2) == stop(4))
        #expect(parent.stopped(4) == stop(3))
        #expect(parent.stopped(3) == start(2))
        #expect(parent.started(2) == start(3))
        #expect(parent.started(3) == start(4))
        #expect(parent.started(4) == nil)
    }

    @Test("a temporary sibling is stopped with its group and not restarted")
    func temporarySibling() {
        var parent = Parent(.oneForAll, [.permanent, .temporary, .permanent])
        #expect(parent.ended(1) == stop(3))
        #expect(parent.stopped(3) == stop(2))
        #expect(parent.gone(2) == start(1))
        #expect(parent.started(1) == start(3))
        #expect(parent.started(3) == nil)
    }

    @Test("a transient sibling that ended normally restarts with its group")
    func endedTransient() {
        var parent = Parent(.restForOne, [.permanent, .transient, .permanent])
        #expect(parent.gone(2, byItself: true, again: true) == nil)
        #expect(parent.ended(1) == stop(3))
        #expect(parent.stopped(3) == start(1))
        #expect(parent.started(1) == start(2))
        #expect(parent.started(2) == start(3))
        #expect(parent.started(3) == nil)
    }

    // MARK: Amid a group restart

    @Test("a sibling that ends before its turn to stop does not count as a failure")
    func siblingDiesMeanwhile() {
        var parent = Parent(
            .oneForAll,
            [.permanent, .permanent, .permanent],
            intensity: RestartIntensity(1, per: .seconds(5))
        )
        #expect(parent.ended(2) == stop(3))
        #expect(parent.ended(1) == nil)
        #expect(parent.ended(3) == nil)
        #expect(parent.stopped(3) == stop(1))
        #expect(parent.stopped(1) == start(1))
        #expect(parent.started(1) == start(2))
        #expect(parent.started(2) == start(3))
        #expect(parent.started(3) == nil)
    }

    @Test("a child that fails after its start in a round is handled after the round")
    func diesWhileOthersStart() {
        var parent = Parent(.oneForAll, [.permanent, .permanent])
        #expect(parent.ended(2) == stop(1))
        #expect(parent.stopped(1) == start(1))
        #expect(parent.started(1) == start(2))
        #expect(parent.ended(1) == nil)
        #expect(parent.started(2) == stop(2))
        #expect(parent.stopped(2) == start(1))
    }

    @Test("a failure outside the group is handled after the group restart")
    func outsider() {
        var parent = Parent(.restForOne, [.permanent, .permanent, .permanent])
        #expect(parent.ended(2) == stop(3))
        #expect(parent.ended(1) == nil)
        #expect(parent.stopped(3) == start(2))
        #expect(parent.started(2) == start(3))
        #expect(parent.started(3) == stop(3))
        #expect(parent.stopped(3) == stop(2))
        #expect(parent.stopped(2) == start(1))
    }

    @Test("a failed start counts, and the group restarts from there")
    func failedStart() {
        var parent = Parent(
            .restForOne,
            [.permanent, .permanent, .permanent],
            intensity: RestartIntensity(2, per: .seconds(5))
        )
        #expect(parent.ended(1) == stop(3))
        #expect(parent.stopped(3) == stop(2))
        #expect(parent.stopped(2) == start(1))
        #expect(parent.started(1) == start(2))
        #expect(parent.ended(2) == stop(3))
        #expect(parent.stopped(3) == start(2))
        #expect(parent.ended(2) == .giveUp(ChildNumber(2)))
    }

    @Test("a failed start is handled after earlier failures")
    func failedStartWaits() {
        var parent = Parent(.oneForAll, [.permanent, .permanent], intensity: RestartIntensity(2, per: .seconds(5)))
        #expect(parent.ended(1) == stop(2))
        #expect(parent.stopped(2) == start(1))
        #expect(parent.started(1) == start(2))
        #expect(parent.ended(1) == nil)
        // One group restart for both failures.
        #expect(parent.ended(2) == stop(2))
        #expect(parent.stopped(2) == start(1))
        #expect(parent.started(1) == start(2))
        #expect(parent.started(2) == nil)
    }

    @Test("a child that is gone is neither waited for nor started")
    func goneMeanwhile() {
        var parent = Parent(.oneForAll, [.permanent, .permanent, .permanent, .permanent])
        #expect(parent.ended(1) == stop(4))
        #expect(parent.gone(3) == nil)
        #expect(parent.gone(4) == stop(2))
        #expect(parent.stopped(2) == start(1))
        #expect(parent.gone(1) == start(2))
        #expect(parent.started(2) == nil)
    }

    @Test("a failure outside the group is handled before the group's delayed start")
    func outsiderDuringBackoff() {
        var parent = Parent(.restForOne, [.permanent, .permanent, .permanent])
        let later = parent.now + Self.second
        #expect(parent.ended(2, notBefore: later) == stop(3))
        #expect(parent.stopped(3) == start(2, notBefore: later))
        #expect(parent.ended(1) == stop(3))
        #expect(parent.stopped(3) == stop(2))
        #expect(parent.stopped(2) == start(1, notBefore: later))
        #expect(parent.started(1) == start(2, notBefore: later))
    }

    // MARK: Intensity

    @Test("a parent gives up after more failures within the period than the maximum", arguments: [0, 1, 3])
    func intensity(_ maximum: Int) {
        var parent = Parent(.oneForOne, [.permanent], intensity: RestartIntensity(maximum, per: .seconds(5)))
        for _ in 0..<maximum { #expect(parent.ended(1) == restart(1)) }
        #expect(parent.ended(1) == .giveUp(ChildNumber(1)))
    }

    @Test("a group restart counts once, whatever the number of children")
    func groupCountsOnce() {
        var parent = Parent(.oneForAll, [.permanent, .permanent], intensity: RestartIntensity(1, per: .seconds(5)))
        #expect(parent.ended(1) == stop(2))
        #expect(parent.stopped(2) == start(1))
        #expect(parent.started(1) == start(2))
        #expect(parent.started(2) == nil)
        parent.now += 6 * Self.second
        #expect(parent.ended(2) == stop(1))
    }

    @Test("the intensity can be exceeded during a group restart")
    func exceededAmidGroup() {
        var parent = Parent(.oneForAll, [.permanent, .permanent], intensity: RestartIntensity(1, per: .seconds(5)))
        #expect(parent.ended(1) == stop(2))
        #expect(parent.stopped(2) == start(1))
        #expect(parent.ended(1) == .giveUp(ChildNumber(1)))
    }

    // MARK: Automatic shutdown

    @Test(
        "autoShutdown applies never, to the first significant child or to the last",
        .proves("restart-12"),
        arguments: [(AutoShutdown.never, 0), (.anySignificant, 1), (.allSignificant, 2)]
    )
    func autoShutdown(_ kind: AutoShutdown, _ needed: Int) {
        var parent = Parent(
            .oneForOne,
            [.transient, .temporary, .temporary, .permanent],
            autoShutdown: kind,
            significant: [1, 2]
        )
        #expect(parent.gone(3, byItself: true) == nil)
        #expect(parent.gone(1, byItself: true) == (needed == 1 ? .shutDown : nil))
        #expect(parent.gone(2, byItself: true) == (needed == 0 ? nil : .shutDown))
    }

    @Test("an end that the parent ordered does not cause an automatic shutdown")
    func orderedEnd() {
        var parent = Parent(.oneForOne, [.transient], autoShutdown: .anySignificant, significant: [1])
        #expect(parent.gone(1, byItself: false) == nil)
    }

    @Test("a significant child that ends while its group stops does not end the parent")
    func significantInGroup() {
        var parent = Parent(
            .oneForAll,
            [.permanent, .transient],
            autoShutdown: .anySignificant,
            significant: [2]
        )
        #expect(parent.ended(1) == stop(2))
        #expect(parent.gone(2, byItself: true, again: true) == start(1))
        #expect(parent.started(1) == start(2))
    }
}
