import Conclave
import Foundation

/// Runs a `Program` in a system, shuts that down, and checks what must always hold.
struct ProgramRun: Sendable {
    let record: ProgramRecord
    let system: ActorSystem
    /// Sleeps in the time of the run, also after the shutdown.
    let sleep: @Sendable (Duration) async -> Void

    private var program: Program { record.program }

    func run() async throws {
        system.onEvent { [record] in record.note($0) }
        try await runUntilShutdown()
        await wait("left behind: messages") { record.update { $0.liveLetters == 0 } }
        await wait("left behind: actors or timers") { system.liveCellCount + system.liveTimerCount == 0 }
        record.checkDelivery()
    }

    private func runUntilShutdown() async throws {
        let gate = try system.spawn("gate") { Program.Gate() }
        let scene = Program.Scene(program: program, workers: system.taskExecutor, gate: gate)
        // Older than the members, so that its asks stay open while they stop.
        let sender = try system.spawn("sender") { Puppet() }
        let intensity = RestartIntensity(200, per: .seconds(3600))
        let (_, targets) = try system.spawnSupervisor("tree", strategy: program.strategy, intensity: intensity) {
            context in
            try program.members.indices.map { try spawn($0, scene, context) }
        }
        try await withThrowingTaskGroup { group in
            for caller in program.callers.indices { group.addTask { try await run(caller, targets, scene) } }
            if let child = program.hungChild { group.addTask { try await checkProgress(beside: child, scene) } }
            try await group.waitForAll()
        }
        await wait("an ask has not ended once") { record.update { $0.openAsks == 0 } }
        var expected: Int?
        if program.isPredictable {
            let fates = await checkFates(targets)
            await checkSnapshots(targets, fates)
            let member = program.backlog.member
            if fates[member] != .ends { expected = await makeBacklog(targets[member], from: sender) }
        }
        async let shutdown: Void = system.shutdown()
        await Task.yield()
        scene.gate.send(.open)
        scene.threadGate.signal()
        await shutdown
        guard let expected, program.finishesMail(of: program.backlog.member) else { return }
        let count = record[program.backlog.member].received.count
        record.check(count == expected, "shutdown: \(count) of \(expected) messages were received")
        do { try await system.run() } catch { record.check(false, "run reports a loss: \(error)") }
    }

    private func spawn(_ index: Int, _ scene: Program.Scene, _ context: borrowing Context<Never>) throws
        -> any ProgramTarget
    {
        let member = program.members[index]
        let name = "m\(index)"
        let options = member.options
        let link: @Sendable (borrowing Context<Program.Mail>) -> Void = { context in
            try? context.register(name)
            for link in member.links {
                if let other = system.registry.lookup("m\(link)", of: Program.Mail.self) { context.link(other) }
            }
        }
        switch member.kind {
        case .synchronous, .holding, .open:
            let actor = try context.spawn(name, options: options) {
                Program.Synchronous(scene: scene, holds: member.kind == .holding, link: link)
            }
            return Program.ActorTarget(actor: actor, isOpen: member.kind == .open) { $0 }
        case .awaiting:
            let actor = try context.spawn(name, options: options) { Program.Awaiting(scene: scene, link: link) }
            return Program.ActorTarget(actor: actor) { $0 }
        case .agent:
            let agent = try context.spawnAgent([], name: name, options: options, rules: program.rules(of: index))
            return Program.AgentTarget(agent: agent, scene: scene)
        case .keyed:
            let actor = try context.spawn(name, options: SpawnOptions(restart: options.restart)) {
                KeyedActors(idleTime: .milliseconds(1), options: options) { (_: Int) in
                    Program.Awaiting(scene: scene) { _ in }
                }
            }
            return Program.ActorTarget(actor: actor) { .to($0.letter.step.key, $0) }
        case .pool:
            let limits = PoolOptions(
                queueLimit: member.limit?.capacity ?? .max,
                runsOn: options.runsOn,
                shutdown: .infinite
            )
            let pool = try WorkerPool(workers: 1, in: system, name: name, options: limits) { (letter: Program.Letter) in
                try await scene.work(on: letter)
                await scene.run(in: letter.step.scopes[...]) { letter.record.checkCarriedValue(letter) }
                return letter.id
            }
            return Program.PoolTarget(pool: pool)
        }
    }

    // MARK: Callers

    private func run(_ caller: Int, _ targets: [any ProgramTarget], _ scene: Program.Scene) async throws {
        let scopes = program.callers[caller].scopes[...]
        switch program.callers[caller].kind {
        case .task: await scene.run(in: scopes) { await perform(caller, targets) }
        case .swiftActor: await scene.swiftActor.run { _ in await perform(caller, targets) }
        case .mainActor: await Task { @MainActor in await perform(caller, targets) }.value
        case .awaitingHandler:
            let actor = try system.spawn { AsyncPuppet() }
            actor.act { _ in await scene.run(in: scopes) { await perform(caller, targets) } }
            _ = try await actor.ask(timeout: ProgramRecord.patience * 20) { .count($0) }
        case .handler:
            let actor = try system.spawn { Puppet() }
            actor.act { context in forEachLetter(of: caller, targets) { $0.perform($1, from: context) } }
            _ = try await actor.ask(timeout: ProgramRecord.patience) { .count($0) }
        case .thread:
            await withCheckedContinuation { continuation in
                Thread.detachNewThread {
                    forEachLetter(of: caller, targets) { $0.perform($1) }
                    continuation.resume()
                }
            }
        }
    }

    /// Performs a step that stops a member. For another step, returns its letter.
    private func begin(_ index: Int, of caller: Int, _ targets: [any ProgramTarget]) -> Program.Letter? {
        let step = program.callers[caller].steps[index]
        if step.floods { flood(step.member, targets[step.member]) }
        guard Program.Way.stops.contains(step.way) else {
            return .init(record, .init(caller: caller, step: index), step)
        }
        targets[step.member].stop(step.way)
        return nil
    }

    private func forEachLetter(
        of caller: Int,
        _ targets: [any ProgramTarget],
        _ send: (any ProgramTarget, Program.Letter) -> Void
    ) {
        for index in program.callers[caller].steps.indices {
            guard let letter = begin(index, of: caller, targets) else { continue }
            ProgramRecord.carried.withValue(letter.id) { send(targets[letter.step.member], letter) }
        }
    }

    private func perform(_ caller: Int, _ targets: [any ProgramTarget], on actor: isolated (any Actor)? = #isolation)
        async
    {
        for index in program.callers[caller].steps.indices {
            guard let letter = begin(index, of: caller, targets) else { continue }
            await ProgramRecord.carried.withValue(letter.id) {
                _ = actor  // keeps this closure on the caller's actor
                await targets[letter.step.member].performAwaiting(letter)
            }
        }
    }

    // MARK: After the callers

    private func checkFates(_ targets: [any ProgramTarget]) async -> [Program.Fate] {
        for case (let member, let agent as Program.AgentTarget) in targets.enumerated() {
            await agent.settle(Program.Step(member: member, way: .ask, work: .nothing), record)
        }
        await wait("messages wait for good") { record.update { $0.liveLetters == 0 } }
        // A full mailbox may have refused the message that fails.
        let fates = program.fates(after: program.faults.first { $0.work != .fail || record.update({ $0.hasThrown }) })
        for (index, fate) in fates.enumerated() where fate != .continues {
            await wait("restarts: m\(index) never \(fate)") { record[index].hasEnded || record[index].restarts > 0 }
        }
        await sleep(.microseconds(200))  // gives wrong restarts a chance
        for (index, fate) in fates.enumerated() {
            let member = record[index]
            let isRight = member.restarts == (fate == .restarts ? 1 : 0) && member.hasEnded == (fate == .ends)
            record.check(isRight, "restarts: m\(index) \(fate), but has \(member.restarts); ended: \(member.hasEnded)")
        }
        return fates
    }

    /// Sends letters to a member that cannot receive them. Returns how many it has received once the gate is open.
    private func makeBacklog(_ target: any ProgramTarget, from sender: ActorRef<Puppet.Message>) async -> Int? {
        let (index, count) = program.backlog
        let member = program.members[index]
        // No thread of a simulation can block, so only a failure holds an agent there.
        let fails = member.kind == .agent && program.isSimulated
        if fails, member.options.restart != .temporary { return nil }
        // The restart of a failed key may be under way, and would discard the backlog.
        if member.kind == .keyed, member.options.onRestart == .discardMailbox, record.update({ $0.hasThrown }) {
            return nil
        }
        func send(_ number: Int, _ work: Program.Work) async {
            let step = Program.Step(member: index, way: .send, work: work)
            let letter = Program.Letter(record, .init(caller: program.callers.count, step: number), step)
            sender.act { context in ProgramRecord.carried.withValue(letter.id) { target.perform(letter, from: context) }
            }
            _ = try? await sender.ask(timeout: ProgramRecord.patience) { .count($0) }
        }
        let before = record[index].received.count
        await send(0, fails ? .fail : .waitAtGate)
        await wait("m\(index) receives nothing") { record[index].received.count > before }
        let deadLetters = record[index].deadLetters
        for number in 1...count { await send(number, .nothing) }
        let keepsAll = member.kind == .keyed && member.limit?.overflow == .suspendSender
        let waiting = keepsAll ? count : min(count, member.limit?.capacity ?? .max)
        await wait("limit: m\(index) has not refused \(count - waiting)") {
            if member.kind == .pool { return record.update({ $0.openAsks }) == waiting + 1 }
            return record[index].deadLetters - deadLetters >= count - waiting
        }
        let path = member.kind == .pool ? "/m\(index)" : "/tree/m\(index)\(member.kind == .keyed ? "/0" : "")"
        // A key may also have its parent's question whether it is idle.
        let depths = waiting...waiting + (member.kind == .keyed ? 1 : 0)
        await wait("snapshot: \(path) does not count \(waiting)") {
            depths.contains(await system.snapshot()[path]?.mailboxDepth ?? -1)
        }
        record.update { $0.isShuttingDown = true }
        return fails ? nil : before + 1 + waiting
    }

    func wait(_ complaint: String, until condition: () async -> Bool) async {
        var pause = Duration.microseconds(50)
        while await !condition() {
            // After the first complaint, later waits would only cost time.
            guard record.update({ $0.complaints.isEmpty }) else { return }
            guard pause < ProgramRecord.patience else { return record.check(false, complaint) }
            await sleep(pause)
            pause *= 2
        }
    }
}
