import Conclave
import ConclaveTestSupport

extension Program {
    /// A handler whose child task keeps its thread, while the handler and a sibling call the shared Swift actor.
    struct HungChild: CustomStringConvertible {
        let threads: ActorThreads
        let handlerScopes: [Scope]
        let siblingScopes: [Scope]
        /// How often the child task yields before it hangs.
        let yields: Int
        /// What happens to the actor during the hang.
        let end: Way?

        init(_ random: inout TestRandom) {
            threads = random.pick([.workers, .workers, .ownThread])
            handlerScopes = Scope.nest(&random)
            siblingScopes = Scope.nest(&random)
            yields = random.below(3)
            end = random.pick([nil, nil, .stop, .kill])
        }

        var description: String {
            let scopes = "handler\(Scope.describe(handlerScopes)), sibling\(Scope.describe(siblingScopes))"
            return "a child task hangs after \(yields) yields: \(threads), \(scopes)\(end.map { ", \($0)" } ?? "")"
        }
    }
}

extension ProgramRun {
    /// Checks that a task and another handler can call the Swift actors during the hang.
    func checkProgress(beside child: Program.HungChild, _ scene: Program.Scene) async throws {
        let hang = HungCall()
        let options = SpawnOptions(onStop: .cancelHandler, runsOn: child.threads)
        let actor = try system.spawn("hung", options: options) { AsyncPuppet() }
        actor.act { _ in
            await withDiscardingTaskGroup { group in
                group.addTask { await scene.run(in: child.siblingScopes + [.swiftActor]) {} }
                group.addTask {
                    for _ in 0..<child.yields { await Task.yield() }
                    hang()
                }
                await scene.run(in: child.handlerScopes + [.swiftActor]) {}
            }
        }
        await hang.begun()
        if child.end == .stop { actor.stop() }
        if child.end == .kill { actor.kill() }
        // A stop cancels the handler, and a kill abandons it, only if the hang lasts.
        if child.end != nil { await sleep(.milliseconds(child.end == .stop ? 20 : 115)) }
        let other = try system.spawn("beside") { AsyncPuppet() }
        other.act { _ in await scene.run(in: [.swiftActor, .globalActor]) {} }
        await scene.run(in: [.swiftActor, .globalActor]) {}
        try await other.settle()
        record.check(await hang.release(), "progress: a Swift actor's callers have waited for a hung child task")
    }
}
