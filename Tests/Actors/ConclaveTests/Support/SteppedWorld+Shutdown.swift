import Testing

@testable import Conclave

extension ActorSystem {
    /// Begins the stops of a shutdown at once, for a test whose actors never become idle in real time.
    func skipCatchUp() { if let root { catchUp.begin(under: root, deadline: 0) } }
}

extension SteppedWorld {
    /// What a shutdown can give up.
    enum Loss: Sendable {
        case mail
        /// A `stopping` hook.
        case hook
        /// A handler, an ask, or work of `context.run`.
        case work
    }

    /// Ends a test. The test fails unless the system stops in time, and loses exactly what is expected.
    ///
    /// - Parameters:
    ///   - limit: how much virtual time may pass. By default none does, so no time limit rescues a stuck stop.
    ///   - hangSeconds: the real time after which the shutdown counts as stuck.
    func shutdown(
        takingUpTo limit: Duration = .zero,
        losing expected: Loss...,
        hangSeconds: Double = 45,
        sourceLocation: SourceLocation = #_sourceLocation
    ) async {
        let losses = observeLosses()
        let end = Journal<Void>()
        scheduler.release()
        let shutdown = Task(executorPreference: scheduler) { [system] in
            await system.shutdown()
            end.note(())
        }
        pass(limit, until: end)
        guard await !end.first(1, within: hangSeconds).isEmpty else {
            Issue.record("the shutdown does not end within \(limit) of virtual time", sourceLocation: sourceLocation)
            return pass(ActorSystem.shutdownTime * 2, until: end)
        }
        await shutdown.value
        var found = Set(losses.entries)
        if let loss = system.endReport.loss.withLock({ $0 }) {
            if loss.droppedMessages > 0 { found.insert(.mail) }
            if loss.unfinishedHooks > 0 { found.insert(.hook) }
        }
        #expect(found == Set(expected), "the shutdown has other losses", sourceLocation: sourceLocation)
    }

    private func observeLosses() -> Journal<Loss> {
        let losses = Journal<Loss>()
        system.logLines.entries.observe { [report = system.endReport] entry in
            guard case .line(let line) = entry, line.level >= .warning else { return }
            if line.fields["event"] == "workCancelled" { losses.note(.work) }
            // Lines before the summary count what the test has dropped before its shutdown.
            if line.fields["event"] == "messagesDropped", report.isSummarized { losses.note(.mail) }
        }
        return losses
    }

    /// Moves the time from alarm to alarm, but only while all actors wait.
    private func pass(_ limit: Duration, until end: Journal<Void>) {
        var left = limit
        while left > .zero {
            scheduler.awaitRest()
            guard end.count == 0, let step = time.untilAlarm, step <= left else { return }
            time.advance(by: step)
            left -= step
        }
    }
}
