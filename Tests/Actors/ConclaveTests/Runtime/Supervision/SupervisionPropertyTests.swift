import Conclave
import ConclaveTestSupport
import Testing

/// The actors of a random tree, and their notes.
private final class Forest: Sendable {
    let journal = Journal<String>()
    let refs = Guarded<[String: ActorRef<Puppet.Message>]>([:])
    /// Starts that must fail or return `ignore`.
    private let plans = Guarded<[Plan: Int]>([:])

    private enum Plan: Hashable { case fail(String), ignore(String) }

    func failNextStart(of name: String) { plans.withLock { $0[.fail(name), default: 0] += 1 } }

    /// The next start of `name` returns OTP's `ignore`.
    func ignoreNextStart(of name: String) { plans.withLock { $0[.ignore(name), default: 0] += 1 } }

    private func isDue(_ plan: Plan) -> Bool {
        plans.withLock { plans in
            guard let left = plans[plan], left > 0 else { return false }
            plans[plan] = left - 1
            return true
        }
    }

    func puppet(_ node: TreeNode) -> Puppet {
        Puppet(
            journal,
            starting: { context in
                let myself = context.myself
                self.refs.withLock { $0[node.name] = myself }
                if self.isDue(.fail(node.name)) {
                    self.journal.note("!\(node.name)")
                    throw Planned()
                }
                if self.isDue(.ignore(node.name)) {
                    self.journal.note("~\(node.name)")
                    return context.stop()
                }
                self.journal.note("+\(node.name)")
                guard case .supervisor(let strategy, let intensity, let autoShutdown, let children) = node.kind else {
                    return
                }
                context.supervise(strategy, intensity: intensity, autoShutdown: autoShutdown)
                for child in children {
                    try context.spawn(child.name, options: child.options) { self.puppet(child) }
                }
            },
            stopping: { reason, _ in self.journal.note("-\(node.name) \(reason)") }
        )
    }
}

extension TreeNode {
    fileprivate var options: SpawnOptions {
        SpawnOptions(
            restart: restart,
            shutdown: isKilledOnStop ? .brutalKill : .infinite,
            isSignificant: isSignificant
        )
    }
}

@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct SupervisionPropertyTests {
    @Test(
        "with random failures, children stop and start as in a model of OTP's supervisor",
        .proves("restart-2", "restart-3")
    )
    func matchesModel() async throws {
        var random = TestRandom.seeded()
        for tree in 0..<testSize(quick: 100, full: 400) {
            if try await !run(tree: tree, &random) { return }
        }
    }

    // Found by `matchesModel`: the second round sent its order to the cell that had just ended.
    @Test("a child that ignored its start is restarted when its sibling fails to start", arguments: [1, 2])
    func ignoredThenRestarted(failedStarts: Int) async throws {
        let children = [
            TreeNode(name: "a", restart: .permanent, kind: .leaf),
            TreeNode(name: "b", restart: .transient, kind: .leaf),
        ]
        let intensity = RestartIntensity(9, per: .seconds(5))
        let top = TreeNode(name: "t", restart: .temporary, kind: .supervisor(.oneForAll, intensity, .never, children))
        let world = SteppedWorld()
        let forest = Forest()
        let model = SupervisionModel(top)
        try world.system.spawn { forest.puppet(top) }
        forest.ignoreNextStart(of: "a")
        model.ignores["a"] = 1
        for _ in 0..<failedStarts { forest.failNextStart(of: "b") }
        model.fuses["b"] = failedStarts
        for name in ["b", "a"] {
            model.end(try #require(model.alive.first { $0.node.name == name }), .normal)
            ExitKind.normal.end(try #require(forest.refs.withLock { $0[name] }))
            world.settle()
        }
        #expect(compare(model, forest, world, "b and then a end normally"))
        await world.shutdown()
        forest.refs.withLock { $0 = [:] }
    }

    /// Returns false after the first difference, which has been reported.
    private func run(tree: Int, _ random: inout TestRandom) async throws -> Bool {
        var top = TreeNode.random("t", depth: 3, kills: true, &random)
        top.restart = .temporary
        top.isKilledOnStop = false
        let node = top
        let world = SteppedWorld()
        let forest = Forest()
        try world.system.spawn(options: SpawnOptions(shutdown: .infinite)) { forest.puppet(node) }
        let model = SupervisionModel(node)
        var steps: [String] = []
        var agrees = true
        while agrees, steps.count < 25, let victim = model.alive.randomElement(using: &random) {
            let seconds = [0, 0, 1, 3, 7].randomElement(using: &random)!
            world.advance(by: .seconds(seconds))
            model.now += seconds
            if Int.random(in: 0..<4, using: &random) == 0, let name = node.mayFail.randomElement(using: &random) {
                forest.failNextStart(of: name)
                model.fuses[name, default: 0] += 1
                steps.append("the next start of \(name) fails")
            }
            if Int.random(in: 0..<4, using: &random) == 0, let name = node.names.randomElement(using: &random) {
                forest.ignoreNextStart(of: name)
                model.ignores[name, default: 0] += 1
                steps.append("the next start of \(name) is ignored")
            }
            let exit = ExitKind.allCases.randomElement(using: &random)!
            steps.append("\(victim.node.name) \(exit) after \(seconds) s")
            let ref = forest.refs.withLock { $0[victim.node.name] }!
            model.end(victim, exit)
            exit.end(ref)
            world.settle()
            agrees = compare(model, forest, world, "tree \(tree): \(node)\n" + steps.joined(separator: "\n"))
        }
        await world.shutdown()
        forest.refs.withLock { $0 = [:] }
        #expect(world.system.liveTimerCount == 0)
        return agrees
    }

    private func compare(_ model: SupervisionModel, _ forest: Forest, _ world: SteppedWorld, _ history: String) -> Bool
    {
        let noted = forest.journal.entries
        guard noted == model.journal else {
            let common = zip(noted, model.journal).prefix { $0 == $1 }.count
            Issue.record("\(history)\nactors: \(noted.dropFirst(common))\nmodel: \(model.journal.dropFirst(common))")
            return false
        }
        // The running actors answer, and no others.
        let answers = Journal<String>()
        for (name, ref) in forest.refs.withLock({ $0 }) { ref.act { _ in answers.note(name) } }
        world.settle()
        let alive = model.alive.map(\.node.name).sorted()
        guard answers.entries.sorted() == alive else {
            Issue.record("\(history)\nalive: \(answers.entries.sorted())\nmodel: \(alive)")
            return false
        }
        return true
    }

    @Test("after random failures at the same time, each permanent child runs exactly once")
    func simultaneousCrashes() async throws {
        var random = TestRandom.seeded()
        for tree in 0..<300 {
            var top = TreeNode.random("t", depth: 3, kills: false, &random)
            top.restart = .temporary
            let node = top
            let world = SteppedWorld()
            let forest = Forest()
            let ref = try world.system.spawn(options: SpawnOptions(shutdown: .infinite)) { forest.puppet(node) }
            var history = "tree \(tree): \(node)"
            for _ in 0..<10 {
                world.advance(by: .seconds(Int.random(in: 0...10, using: &random)))
                for name in node.names.filter({ _ in Int.random(in: 0..<3, using: &random) == 0 }) {
                    guard let ref = forest.refs.withLock({ $0[name] }) else { continue }
                    let exit = [ExitKind.normal, .shutdown, .failed].randomElement(using: &random)!
                    exit.end(ref)
                    history += "\n\(name) \(exit)"
                    for _ in 0..<Int.random(in: 0...3, using: &random) { world.scheduler.step() }
                }
                if Bool.random(using: &random) { world.settle() } else { world.scheduler.runNewestFirst() }
                world.settle()
                check(node, running(forest, history), history)
            }
            world.system.stop(ref)
            world.settle()
            #expect(running(forest, history).isEmpty, "\(history)")
            forest.refs.withLock { $0 = [:] }
            await world.shutdown()
        }
    }

    /// The running actors according to the journal.
    private func running(_ forest: Forest, _ history: String) -> Set<String> {
        var running: Set<String> = []
        for entry in forest.journal.entries {
            let name = String(entry.dropFirst().prefix { $0 != " " })
            if entry.hasPrefix("+") {
                #expect(running.insert(name).inserted, "\(name) runs twice: \(history)")
            } else if entry.hasPrefix("-") {
                #expect(running.remove(name) != nil, "\(name) stops twice: \(history)")
            }
        }
        return running
    }

    private func check(_ node: TreeNode, _ running: Set<String>, _ history: String) {
        let isRunning = running.contains(node.name)
        for child in node.children {
            if !isRunning { #expect(!running.contains(child.name), "\(child.name) outlived its parent: \(history)") }
            if isRunning, child.restart == .permanent {
                #expect(running.contains(child.name), "\(child.name) is missing: \(history)")
            }
            check(child, running, history)
        }
    }
}
