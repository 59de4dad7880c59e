import Conclave
import ConclaveActorSimulation

/// Returns the log of each step: the start, then each event. Odd seeds have only asynchronous workers.
func simulate(_ nodes: [Node], _ events: [[String]], seed: UInt64) -> String {
    let simulation = Simulation(seed: seed)
    simulation.allowFailures { _, error in error is Broken || error is SupervisionError || error is StartTimeout }
    let run = Run(nodes, awaits: seed % 2 == 1, simulation)
    defer { run.release() }
    do {
        let system = try simulation.machine("machine") { _ in }.system
        let driver = Driver(run: run, simulation: simulation, system: system, delayer: try system.spawn { Delayer() })
        return try simulation.run(deadline: .seconds(1_000_000)) { await driver.play(events) }
    } catch {
        return "error: " + "\(error)".prefix { !$0.isNewline }
    }
}

private struct Driver {
    let run: Run
    let simulation: Simulation
    let system: ActorSystem
    let delayer: ActorRef<Delayer.Message>

    /// Longer than a start and a stop together, so that a busy tree logs something in this time.
    private static let silence = Duration.seconds(20)

    func play(_ events: [[String]]) async -> String {
        _ = try? system.spawn(run.nodes[0].name) { Parent(run, run.nodes[0]) }
        var steps = [await finishStep()]
        for event in events {
            await perform(event)
            steps.append(await finishStep())
        }
        return steps.joined(separator: "|")
    }

    private func finishStep() async -> String {
        var length: Int
        repeat {
            length = run.logLength
            await simulation.sleep(for: Self.silence)
        } while run.logLength > length
        // GROUP_RESTART_KEEPS_MAIL: only the workers that are still alive report their exits and DOWNs.
        for node in run.nodes where node.kind == "worker" && run.isAlive(node.name) {
            run.actor(node.name)?.send(.report)
        }
        await simulation.sleep(for: .seconds(1))
        return run.finishStep()
    }

    private func perform(_ words: [String]) async {
        let name = words[1]
        let node = run.nodes.first { $0.name == name }!
        if words[0] == "stop" || words[0] == "remove" {
            for worker in words.dropFirst(2) where run.isAlive(worker) { run.actor(worker)?.send(.work(delayer)) }
        }
        switch words[0] {
        case "add":
            guard run.isAlive(node.parent), !run.isAlive(name) else { return }
            _ = try? await run.dynamic(node.parent)?.start(node, name: name)
        case "remove":
            guard run.isAlive(node.parent) else { return }
            run.actor(node.parent)?.send(.event(words))
            if let child = run.actor(name) { try? await run.dynamic(node.parent)?.stop(child) }
        case _ where !run.isAlive(name): break
        case "stop":
            run.actor(name)?.stop()
            run.dynamic(name)?.stop()
        case "kill":
            run.actor(name)?.kill()
            run.dynamic(name)?.kill()
        default: run.actor(name)?.send(.event(words))
        }
    }
}
