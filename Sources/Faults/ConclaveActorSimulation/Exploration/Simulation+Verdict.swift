// The failures of a run that no step and no condition shows.

internal import Conclave

/// What `Simulation.allowFailures` gets for a message that was set aside.
private struct SetAside: Error, CustomStringConvertible {
    let description: String
}

extension Simulation {
    /// An actor that keeps a reply gets this many steps to show that it will answer.
    private static let stepsToAnswer = 1_000
    /// The same in a cluster, in ticks of its servers.
    private static let ticksToAnswer = 50

    private var newestServer: (any ServerView)? {
        allMachines.compactMap(\.server).max { $0.indexes.applied < $1.indexes.applied }
    }

    /// Ends the story with the first few paused jobs. They may be why a condition has never held.
    func tellPausedJobs() {
        for text in newestServer?.pausedJobs.prefix(3) ?? [] {
            world.locked { state in
                var line = Story.Line(time: state.storyTime, kind: .note, text: text)
                line.isPinned = true
                state.explored?.story?.add(line)
            }
        }
    }

    /// Fails the run if a durable actor's message is still set aside. No caller has seen its error.
    func checkSetAsideMessages() {
        guard let server = newestServer else { return }
        for (kind, key, reason) in server.setAside
        where !world.properties.allows(SetAside(description: reason), at: "\(kind)/\(key)") {
            world.locked { $0.explored?.story?.failedKey = key }
            return fail("the durable actor \(kind)/\(key) has set a message aside: \(reason)")
        }
    }

    /// Runs on after the test has thrown the timeout of an ask. Returns a violation if no wait would have brought the
    /// reply: the actor still has it, and nothing is left to happen.
    func keptReplyViolation() -> String? {
        let timeout = world.now
        let hasCluster = world.locked { state -> Bool? in
            guard let run = state.explored, run.unansweredAsk != nil, state.faultLanes == 0 else { return nil }
            // The timeout has cancelled the test's other tasks, for which the actor may wait.
            guard run.schedule.participants.all.count(where: \.machine.isEmpty) == 1 else { return nil }
            state.isFair = true
            return run.schedule.participants.hasCluster
        }
        guard let hasCluster, hasCluster ? clusterComesToRest() : comesToRest(), world.currentFailure == nil,
            let path = world.locked({ $0.explored?.holderOfReply(timeout: timeout) })
        else { return nil }
        return "an ask has timed out, because the actor \(path) keeps its reply and never answers"
    }

    private func comesToRest() -> Bool {
        world.onHomeThread {
            var steps = 0
            while steps < Self.stepsToAnswer, world.step(until: .max) { steps += 1 }
        }
        return world.isQuiet
    }

    /// Servers never stop sending heartbeats. So this looks for a tick in which the user's code neither runs nor waits
    /// for a time, and after which no server has work.
    private func clusterComesToRest() -> Bool {
        guard let tick = allMachines.compactMap({ $0.server?.tick }).max() else { return false }
        for _ in 0..<Self.ticksToAnswer {
            let first = world.steps
            guard (try? advance(by: tick)) != nil else { return false }
            let isIdle = world.locked { state in
                guard let run = state.explored else { return false }
                return run.lastUserStep <= first && run.sleepers.isEmpty && state.isUndisturbed(for: 0)
            }
            if isIdle, allMachines.filter(\.isUp).allSatisfy(\.waitsForNothing) { return true }
        }
        return false
    }
}

extension SimulatedMachine {
    fileprivate var waitsForNothing: Bool {
        system.skippableTimers.isEmpty && (server?.outlook).map { $0.state == .idle && $0.next == nil } != false
    }
}

extension ExploredRun {
    /// The user's actor that has the unused reply of the test's ask, which has timed out at `timeout`.
    fileprivate func holderOfReply(timeout: UInt64) -> String? {
        guard let ask = unansweredAsk else { return nil }
        let all = schedule.participants.all
        if isUser(ask.asked) { return ask.promise == nil ? nil : all[ask.asked].name }
        // On another server, an ask of the cluster stands for it. That could also stand for another forwarded ask.
        guard forwardedAskEnd < ask.start, !asks.values.contains(where: isForwarded) else { return nil }
        let relayed = asks.values.filter {
            all[$0.asker].role == .cluster && isUser($0.asked) && (ask.start...timeout).contains($0.start)
        }
        guard relayed.count == 1, let holder = relayed[0].asked else { return nil }
        return "\(all[holder].title ?? all[holder].name) on \(all[holder].machine)"
    }
}
