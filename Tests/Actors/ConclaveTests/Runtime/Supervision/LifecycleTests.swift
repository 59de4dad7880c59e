import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct LifecycleTests {
    private struct Fault: Error {}

    private static let ends: [ExitReason] = [.normal, .shutdown, .failed(Fault()), .killed]

    private func running(_ restart: RestartType) -> Lifecycle {
        var life = Lifecycle(restart: restart)
        life.start()
        return life
    }

    private func order(isFinal: Bool, kills: Bool = false) -> EndOrder {
        EndOrder(isFinal: isFinal, kills: kills)
    }

    @Test("the restart type decides which ends lead to another incarnation")
    func restartTypes() {
        for reason in Self.ends {
            #expect(running(.permanent).willRestart(after: reason))
            #expect(running(.transient).willRestart(after: reason) == !reason.isNormal)
            #expect(!running(.temporary).willRestart(after: reason))
        }
    }

    @Test("a failure replaces a wish to stop, but not the other way round")
    func failureOutweighs() {
        var life = running(.permanent)
        life.requestEnd(.normal)
        #expect(life.mustEnd)
        life.requestEnd(.failed(Fault()))
        life.requestEnd(.normal)
        guard case .failed = life.endReason else {
            Issue.record("\(life)")
            return
        }
    }

    @Test("a permanent actor that stops itself in `started` is not restarted")
    func ignoredStart() {
        var life = Lifecycle(restart: .permanent)
        life.requestEnd(.normal)
        life.start()
        #expect(life.isIgnored)
        #expect(!life.willRestart(after: .normal))
        #expect(life.willRestart(after: .killed))
    }

    @Test("after a final order no incarnation follows, whatever the restart type")
    func finalOrder() {
        for restart in [RestartType.permanent, .transient, .temporary] {
            var life = running(restart)
            guard case .beginEnding = life.receiveOrder(order(isFinal: true)) else {
                Issue.record("\(life)")
                return
            }
            #expect(life.phase == .ending)
            #expect(!life.willRestart(after: .failed(Fault())))
        }
    }

    @Test("an order that is not final keeps the place of every child that can be restarted")
    func orderedRestart() {
        for (restart, follows) in [(RestartType.permanent, true), (.transient, true), (.temporary, false)] {
            var life = running(restart)
            _ = life.receiveOrder(order(isFinal: false))
            #expect(life.willRestart(after: .shutdown) == follows)
        }
    }

    @Test("a kill shortens an end that is under way; a second stop does not")
    func killWhileEnding() {
        var life = running(.permanent)
        _ = life.receiveExit(.shutdown)
        guard case .nothing = life.receiveExit(.shutdown) else {
            Issue.record("\(life)")
            return
        }
        guard case .nothing = life.receiveOrder(order(isFinal: true)) else {
            Issue.record("\(life)")
            return
        }
        guard case .killChildren = life.receiveExit(.killed) else {
            Issue.record("\(life)")
            return
        }
        guard case .killed = life.endReason else {
            Issue.record("\(life)")
            return
        }
    }

    @Test("a suspended actor ends at once if nothing would restart it")
    func exitWhileSuspended() {
        var transient = running(.transient)
        transient.beginEnding(.failed(Fault()))
        transient.suspend()
        guard case .nothing = transient.receiveExit(.killed) else {
            Issue.record("\(transient)")
            return
        }
        guard case .confirm = transient.receiveOrder(order(isFinal: false)) else {
            Issue.record("\(transient)")
            return
        }
        guard case .terminate(.shutdown) = transient.receiveExit(.shutdown) else {
            Issue.record("\(transient)")
            return
        }
        // The reason is that of the incarnation, which ended before the order came.
        guard case .terminate(.failed) = transient.receiveOrder(order(isFinal: true)) else {
            Issue.record("\(transient)")
            return
        }
    }

    @Test("a restart forgets why the last incarnation ended")
    func restart() {
        var life = running(.permanent)
        _ = life.receiveOrder(order(isFinal: false))
        life.suspend()
        life.restartIncarnation()
        #expect(life.phase == .starting)
        #expect(life.endReason == nil)
        #expect(!life.isEndOrdered)
        life.start()
        #expect(!life.isIgnored)
    }

    @Test("nothing follows the end")
    func terminated() {
        var life = running(.permanent)
        life.terminate(.normal)
        guard case .nothing = life.receiveExit(.killed) else {
            Issue.record("\(life)")
            return
        }
        guard case .nothing = life.receiveOrder(order(isFinal: true, kills: true)) else {
            Issue.record("\(life)")
            return
        }
        life.requestEnd(.failed(Fault()))
        guard case .nothing = life.receiveTimeout() else {
            Issue.record("\(life)")
            return
        }
        guard case .normal = life.endReason else {
            Issue.record("\(life)")
            return
        }
    }
}
