import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import Conclave

/// Abandons code while it is calling the runtime.
///
/// Each actor repeats only one call. Otherwise, a call that synchronises with the thread that abandons the code would
/// hide the races of the other calls from the thread sanitizer.
@Suite(.admitted(.alone), .timeLimit(.minutes(30))) struct AbandonmentStressTests {
    @Test("code can be abandoned during any call, and its actor continues")
    func duringCalls() async throws {
        let end = ContinuousClock.now + stressDuration(0)
        repeat {
            for place in Place.allCases {
                let intensity = RestartIntensity(.max, per: .nanoseconds(1))
                let system = ActorSystem("abandon", workers: 2, restartIntensity: intensity, failureOutput: .none)
                system.onEvent { _ in }  // dead letters are only described for a subscriber
                try await withThrowingDiscardingTaskGroup { group in
                    for call in Call.allCases { group.addTask { try await abandon(call, in: place, system) } }
                }
                await system.shutdown()
                try await waitUntil { system.threadCount == 0 && system.liveTimerCount == 0 }
            }
        } while ContinuousClock.now < end
    }

    private func abandon(_ call: Call, in place: Place, _ system: ActorSystem) async throws {
        let loop = Loop(call: call, other: try system.spawn { Puppet(starting: { $0.trapExits { _ in .nothing } }) })
        let options = SpawnOptions(
            restart: .permanent,
            runsOn: place == .ownThread ? .ownThread : .workers,
            mailbox: place == .boundedMailbox ? .bounded(8, overflow: .dropOldest) : .unbounded
        )
        let actor = try system.spawn(options: options) { Puppet(starting: { loop.runIfArmed($0) }) }
        defer { loop.isOver.store(true, ordering: .relaxed) }
        actor.act { context in
            loop.isArmed.store(true, ordering: .relaxed)
            if place == .restart { throw Planned() }
            loop.runIfArmed(context)
        }
        try #require(await loop.begun.first(1, within: 90) == [1])
        let memory = actor.cell.incarnation
        actor.kill()
        let end = ContinuousClock.now + .seconds(90)
        while actor.cell.incarnation == memory {
            try #require(ContinuousClock.now < end, "\(call) in \(place) was not abandoned")
            actor.send(.nothing)
            _ = actor.path
            try await Task.sleep(for: .milliseconds(2))  // polls, so that sends overlap the abandonment
        }
        let children: [String] = try await actor.ask(timeout: .seconds(60)) { reply in .act { reply($0.children) } }
        #expect(children == [], "\(call) in \(place)")
    }
}

private enum Place: CaseIterable {
    case worker, ownThread, boundedMailbox, restart
}

private enum Call: CaseIterable {
    case sendToSelf, send, ask, spawn, spawnUnderRoot, stopChild, clock, timer, monitor, link, stash, register, block
}

/// Repeats a call until the test is over.
private final class Loop: Sendable {
    let isArmed = Atomic(false)
    let isOver = Atomic(false)
    let begun = Journal<Int>()
    private let call: Call
    private let other: ActorRef<Puppet.Message>

    init(call: Call, other: ActorRef<Puppet.Message>) {
        self.call = call
        self.other = other
    }

    func runIfArmed(_ context: borrowing Context<Puppet.Message>) {
        guard isArmed.exchange(false, ordering: .relaxed) else { return }
        let myself = context.myself
        begun.note(1)
        while !isOver.load(ordering: .relaxed) {
            try? makeCall(context)
            usleep(500)  // limits the number of children and messages
        }
        precondition(context.myself == myself, "abandoned code has lost its actor's reference")
    }

    private func makeCall(_ context: borrowing Context<Puppet.Message>) throws {
        switch call {
        case .sendToSelf: context.myself.send(.nothing)
        case .send: other.send(.nothing)
        case .ask: context.ask(other, { .count($0) }, { _ in .nothing })
        case .spawn: try context.spawn { Puppet() }
        case .spawnUnderRoot: try context.system.spawn { Puppet(starting: { $0.stop() }) }
        case .stopChild: context.stop(try context.spawn { Puppet() })
        case .clock: _ = context.now
        case .timer: context.cancel(context.after(.seconds(60), send: .nothing))
        case .monitor: context.demonitor(context.monitor(other) { _ in .nothing })
        case .link: context.link(other)
        case .stash: try context.stash(.nothing)
        case .register: try context.register("name")
        case .block: try context.blocking {}
        }
    }
}

extension Puppet.Message {
    fileprivate static var nothing: Self { .act { _ in } }
}
