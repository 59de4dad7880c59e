import Conclave
import Synchronization

/// What the worker of a `StopProgram` has done, what the system has reported, and the promises that are broken.
final class StopRecord: Sendable {
    enum Entry: Equatable {
        case started, batchEnded, stopping
        case received(Int), finished(Int)
        /// Reports of the system. `cancelled` is the log's line, and `killed` includes an abandoned handler.
        case deadLetter, failed, cancelled, killed, restarted, ended
    }

    let program: StopProgram
    private let entries = Mutex<[Entry]>([])
    private let complaints = Mutex<[String]>([])

    init(_ program: StopProgram) { self.program = program }

    private var log: [Entry] { entries.withLock { $0 } }

    var firstComplaint: String? {
        complaints.withLock { $0.first }.map { "\($0)\n\(program)\n    \(log.map { "\($0)" }.joined(separator: " "))" }
    }

    func note(_ entry: Entry) { entries.withLock { $0.append(entry) } }

    func note(_ event: SystemEvent) {
        let worker = "/parent/worker"
        switch event {
        case .deadLetter(let letter) where letter.recipient == worker: note(.deadLetter)
        case .actorFailed(worker, let error):
            note(.failed)
            check(error is Planned, "failure: \(error)")
        case .actorRestarted(worker, _): note(.restarted)
        case .handlerOverdue(let handler) where handler.actor == worker: note(.killed)
        case .actorStopped(worker, let reason):
            if case .killed = reason { note(.killed) }
            note(.ended)
        default: break
        }
    }

    func has(_ entry: Entry) -> Bool { log.contains(entry) }

    func check(_ holds: Bool, _ complaint: @autoclosure () -> String) {
        if holds { return }
        let text = complaint()
        complaints.withLock { $0.append(text) }
    }

    /// Whether the letter has come as far as it can.
    func isSettled(_ letter: StopProgram.Letter) -> Bool {
        letter.job == .stashForever
            || has(letter.job == .runForever ? .received(letter.number) : .finished(letter.number))
    }

    /// Nothing fails, is killed or is overdue, and the options let the actor finish its mail.
    var isOrderly: Bool {
        guard program.finishesResults, program.way != .kill, !program.has(.fail), !program.has(.waitForever) else {
            return false
        }
        return !isLate
    }

    /// Only a real clock can make sound code miss the short time.
    private var isLate: Bool {
        !program.isSimulated && program.options.shutdown != nil && (has(.cancelled) || has(.killed))
    }

    // MARK: The checks

    /// - Parameter loss: what `run` has thrown.
    func checkOutcome(_ loss: IncompleteShutdown?) {
        checkHandledOrReported()
        checkLoss(loss)
        if isOrderly { checkOrderlyStop() }
    }

    private func missing(_ letters: [StopProgram.Letter]) -> [StopProgram.Letter] {
        letters.filter { !has(.received($0.number)) }
    }

    private func checkHandledOrReported() {
        let received = log.compactMap { if case .received(let number) = $0 { number } else { nil } }
        check(Set(received).count == received.count, "received twice")
        let lost = missing(program.letters).count
        let deadLetters = log.count { $0 == .deadLetter }
        // An element of a subscription can become a dead letter too, and an abandoned handler may not have begun.
        let elements = program.subscribes ? log.count { $0 == .started } : 0
        check(deadLetters <= lost + elements, "\(deadLetters) dead letters for \(lost) letters")
        check(deadLetters >= lost || has(.killed), "neither received nor dead letters: \(lost - deadLetters)")
        let isExplained = has(.failed) || has(.cancelled) || has(.killed) || program.way == .kill
        for number in received where !has(.finished(number)) {
            check(isExplained || !program.finishesResults, "the work of letter \(number) was cut without a report")
        }
    }

    private func checkLoss(_ loss: IncompleteShutdown?) {
        let dropped = loss?.droppedMessages ?? 0
        // A subscription's last element counts as mail.
        let elements = program.subscribes ? log.count { $0 == .started } : 0
        check(dropped <= missing(program.letters).count + elements, "run reports too much: \(loss as Any)")
        let isCut = has(.killed) || has(.cancelled) && program.awaits
        check(isCut || loss?.unfinishedHooks ?? 0 == 0, "run reports a hook: \(loss as Any)")
        guard program.finishesResults, program.way.beginsShutdown, !isLate else { return }
        let accepted = missing(program.restartsAfterStop ? program.letters : program.before)
        check(dropped >= accepted.count, "run reports \(dropped) of \(accepted.count) dropped messages")
    }

    private func checkOrderlyStop() {
        check(!has(.cancelled) || program.has(.runForever), "sound work was cancelled")
        check(!has(.killed), "a sound actor was killed")
        guard let end = log.firstIndex(of: .stopping) else { return check(false, "`stopping` has not run") }
        let life = log[..<end]
        for letter in program.before where letter.job != .stashForever {
            check(life.contains(.received(letter.number)), "letter \(letter.number) was not received")
            if letter.job == .runForever { continue }
            check(life.contains(.finished(letter.number)), "the work of letter \(letter.number) was not finished")
        }
        let lastWork = life.lastIndex {
            if case .finished = $0 { true } else if case .received = $0 { true } else { false }
        }
        check(life[(lastWork ?? end)...].contains(.batchEnded) || lastWork == nil, "the last `batchEnded` has not run")
        // The order of a shutdown cancels the restart, so the first incarnation may get the mail behind the stop.
        guard program.waitsForStop, !(program.restartsAfterStop && program.way.beginsShutdown) else { return }
        for letter in program.behind {
            check(!life.contains(.received(letter.number)), "letter \(letter.number) has overtaken the stop")
        }
    }
}
