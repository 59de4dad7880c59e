import ConclaveTestSupport
import Testing

@testable import ConclaveSimulator

/// Each checker gets a history that it must accept, and a similar one that it must reject.
@Suite(.admitted(.computing)) struct DurableCheckerTests {
    private static let timer = Session.Timer(id: 1, name: "a", delayMilliseconds: 3_000)

    /// Returns the name of the checker that fails.
    private func checker(_ body: () throws -> Void) -> String? {
        do { try body() } catch { return (error as? Violation)?.checker ?? "\(error)" }
        return nil
    }

    /// Replays turns of one session. Each has its time in milliseconds, and the count of turns that it found.
    private func replay(_ turns: [(Session.Event, at: Int, count: Int)], in model: SessionModel = .init()) -> String? {
        var model = model
        return checker {
            for (number, (event, time, count)) in turns.enumerated() {
                try model.replay(
                    .init(number: number, key: "k", event: event, turnCount: count, time: .milliseconds(time))
                )
            }
            try model.requireConfirmedCalls()
        }
    }

    @Test("a payment is late if a read after its deadline missed it", arguments: [4, 6], [false, true])
    func lateCall(readSecond: Int, isReadSeenFirst: Bool) {
        var model = BankModel()
        let transfer = Account.Transfer(id: 0, amount: 0, receiver: "b", delayMilliseconds: nil)
        model.add(BankModel.Payment(payer: "a", transfer: transfer, start: .init(known: 0, time: .zero)))
        model.recordAttempt(0, deadline: .seconds(5))
        let replies = [(Account(), readSecond), (Account(entries: [Account.Entry.paid(0).code]), 7)]
        let found = checker {
            for (account, second) in isReadSeenFirst ? replies : replies.reversed() {
                let start = BankModel.Start(known: 0, time: .seconds(second))
                try model.observe(account, of: "a", start: start, payment: nil, at: .seconds(8))
            }
        }
        #expect(found == (readSecond > 5 ? "late calls" : nil))
    }

    @Test("a timer may be early only by the tolerance of the clocks", arguments: [2_499, 2_500])
    func earlyTimer(time: Int) {
        var model = SessionModel()
        model.clockTolerance = .milliseconds(500)
        let found = replay([(.start(Self.timer), 0, 0), (.fire(Self.timer), time, 1)], in: model)
        #expect(found == (time < 2_500 ? "timers" : nil))
    }

    @Test("a timer must not fire after it was cancelled, replaced, deleted or fired")
    func endedTimer() {
        func fire(after event: Session.Event, count: Int = 2) -> String? {
            replay([(.start(Self.timer), 0, 0), (event, 3_000, 1), (.fire(Self.timer), 9_000, count)])
        }
        #expect(fire(after: .cancel("b")) == nil)
        #expect(fire(after: .cancel("a")) == "timers")
        #expect(fire(after: .start(Session.Timer(id: 2, name: "a", delayMilliseconds: 0))) == "timers")
        #expect(fire(after: .delete, count: 0) == "timers")
        #expect(fire(after: .fire(Self.timer)) == "timers")
    }

    @Test("a read must show one moment within its call")
    func moments() {
        func check(_ answer: [Int]) -> String? {
            var model = TicketModel()
            model.confirm(6)
            _ = model.beginStep()
            return checker { try model.observe(answer, of: "a read", since: 5) { $0 } }
        }
        #expect([[5, 1, 2, 3, 4], [5, 6, 7, 3, 4]].allSatisfy { check($0) == nil })
        #expect([[0, 1, 2, 3, 4], [5, 1, 7, 3, 4], [5, 6, 7, 8, 4]].allSatisfy { check($0) == "queries" })
    }

    @Test("state must not survive a deletion")
    func deletion() {
        #expect(replay([(.delete, 0, 0), (.payment(1), 1, 0)]) == nil)
        #expect(replay([(.delete, 0, 0), (.payment(1), 1, 1)]) == "deletion")
    }

    @Test("a timer must not overtake a payment from before its time", arguments: [2_999, 3_001])
    func overtaking(confirmedAt: Int) {
        var model = SessionModel()
        model.confirm(payment: 7, at: .milliseconds(confirmedAt))
        let turns = [(Session.Event.start(Self.timer), 0, 0), (.fire(Self.timer), 5_000, 1), (.payment(7), 5_000, 2)]
        #expect(replay(turns, in: model) == (confirmedAt < 3_000 ? "order" : nil))
    }

    @Test("a confirmed payment must arrive exactly once")
    func payments() {
        var model = SessionModel()
        model.confirm(payment: 7, at: .zero)
        #expect(replay([], in: model) == "no session got the payments [7]")
        #expect(replay([(.payment(7), 0, 0)], in: model) == nil)
        #expect(replay([(.payment(7), 0, 0), (.payment(7), 1, 1)], in: model) == "request ids")
    }

    @Test("a build must lose neither a visit, nor the new field, nor a message's bonus")
    func builds() {
        func check(points: Int?, visitCount: Int = 2, hadBonus: Bool = false) -> String? {
            let view = ProfileView(card: ProfileCard(visitCount: 2, bonusCount: 1), points: points)
            return checker { try view.check(of: "k", visitCount: visitCount, hadBonus: hadBonus) }
        }
        #expect(check(points: 1, hadBonus: true) == nil)
        #expect(check(points: nil) == nil)
        #expect(check(points: 0) == "builds")
        #expect(check(points: nil, hadBonus: true) == "builds")
        #expect(check(points: 1, visitCount: 3) == "builds")
    }
}
