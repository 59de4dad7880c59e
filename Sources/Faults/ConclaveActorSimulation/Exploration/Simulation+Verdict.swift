// The failures of an explored run that no step and no condition shows.

internal import Conclave

/// What `Simulation.allowFailures` gets for a message that was set aside.
private struct SetAside: Error, CustomStringConvertible {
    let description: String
}

extension Simulation {
    /// An actor that keeps a reply gets this many steps to show that it will answer.
    private static let stepsToAnswer = 1_000

    /// Fails the run if a durable actor's message is still set aside. No caller has seen its error.
    func checkSetAsideMessages() {
        guard let server = allMachines.compactMap(\.server).max(by: { $0.indexes.applied < $1.indexes.applied })
        else { return }
        for (kind, key, reason) in server.setAside
        where !world.properties.allows(SetAside(description: reason), at: "\(kind)/\(key)") {
            return fail("the durable actor \(kind)/\(key) has set a message aside: \(reason)")
        }
    }

    /// Runs on after the test has thrown the timeout of an ask. Returns a complaint if no wait would have brought the
    /// reply: the actor still has it, and nothing is left to happen.
    func complaintAboutKeptReply() -> String? {
        let path = world.locked { state -> String? in
            guard let run = state.explored, let ask = run.unansweredAsk, state.faultLanes == 0 else { return nil }
            let all = run.schedule.participants.all
            // The timeout has cancelled the test's other tasks, for which the actor may wait.
            guard !run.schedule.participants.hasCluster, all.count(where: \.machine.isEmpty) == 1 else { return nil }
            state.isFair = true
            return all[ask.asked].role == .user ? all[ask.asked].name : nil
        }
        guard let path else { return nil }
        world.onHomeThread {
            var steps = 0
            while steps < Self.stepsToAnswer, world.step(until: .max - 1) { steps += 1 }
        }
        let isKept = world.locked { $0.explored?.unansweredAsk?.promise != nil }
        guard isKept, world.isQuiet, world.currentFailure == nil else { return nil }
        return "an ask has timed out, because the actor \(path) keeps its reply and never answers"
    }
}
