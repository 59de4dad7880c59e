#if os(Linux)
    import Conclave
    import ConclaveTestSupport
    import Dispatch
    import Synchronization
    import Testing

    /// A trap in asynchronous code fails the actor whose task it is. Each test runs in a separate process.
    @Suite(.admitted(.alone), .timeLimit(.minutes(3))) struct HandlerTrapTests {
        private struct TrapsInStart: AsyncBehavior {
            func started(_ context: borrowing Context<Void>) async throws { fatalError("planned") }
            func receive(_ message: consuming Void, _ context: borrowing Context<Void>) async {}
        }

        private struct Scene {
            let system = ActorSystem("traps", workers: 2, trapIsolation: .upTo(4), failureOutput: .none)
            let shared = Program.SwiftActor()
            let failures = Journal<String>()

            init() {
                system.onEvent { [failures] in
                    if case .actorFailed(let path, is ActorTrap) = $0 { failures.note(path) }
                }
            }

            func spawn(_ name: String, on threads: ActorThreads = .workers) throws -> ActorRef<AsyncPuppet.Message> {
                try system.spawn(name, options: SpawnOptions(restart: .permanent, runsOn: threads)) { AsyncPuppet() }
            }

            /// The actor has failed alone, and has restarted.
            func expectRestart(of actor: ActorRef<AsyncPuppet.Message>) async throws {
                _ = await failures.first(1)
                #expect(try await actor.ask(timeout: .seconds(45)) { .count($0) } == 1)
                await system.shutdown()
                #expect(failures.entries == [actor.path])
            }
        }

        @Test("a trap in a Swift actor fails the actor whose handler has called it", .proves("worker-6", "task-11"))
        func swiftActor() async {
            await #expect(processExitsWith: .success) {
                for threads in [ActorThreads.workers, .ownThread] {
                    let scene = Scene()
                    let caller = try scene.spawn("caller", on: threads)
                    caller.act { _ in await scene.shared.run { _ in fatalError("planned") } }
                    try await scene.expectRestart(of: caller)
                }
            }
        }

        private actor TrapsInDeinit { isolated deinit { fatalError("planned") } }

        @Test("an immediate task or a deinit that traps in a Swift actor fails its caller", .proves("worker-6"))
        func nestedInSwiftActor() async {
            await #expect(processExitsWith: .success) {
                let traps: [@Sendable () -> Void] = [
                    { _ = TrapsInDeinit() }, { _ = Task<Void, Never>.immediate { fatalError("planned") } },
                ]
                for threads in [ActorThreads.workers, .ownThread] {
                    for trap in traps {
                        let scene = Scene()
                        let caller = try scene.spawn("caller", on: threads)
                        caller.act { _ in await scene.shared.run { _ in trap() } }
                        try await scene.expectRestart(of: caller)
                    }
                }
            }
        }

        @globalActor private actor Global { static let shared = Global() }

        @Global private final class TrapsWhenReleased {
            isolated deinit { fatalError("planned") }

            /// Another thread releases an instance, so its deinit waits in the Swift actor's queue, without a task.
            static func enqueueDeinit() {
                let instance = Mutex<TrapsWhenReleased?>(TrapsWhenReleased())
                let released = DispatchSemaphore(value: 0)
                DispatchQueue.global().async {
                    instance.withLock { $0 = nil }
                    released.signal()
                }
                released.wait()
            }

            static func call(suspends: Bool) async throws {
                enqueueDeinit()
                if suspends { try await untilCancelled() }
            }
        }

        @Test("a queued deinit that traps fails the actor whose call runs it", .proves("worker-6"))
        func queuedDeinit() async {
            await #expect(processExitsWith: .success) { try await Self.expectRestartAfterDeinit(suspends: true) }
            await #expect(processExitsWith: .success) { try await Self.expectRestartAfterDeinit(suspends: false) }
        }

        private static func expectRestartAfterDeinit(suspends: Bool) async throws {
            let scene = Scene()
            let caller = try scene.spawn("caller")
            caller.act { _ in try await TrapsWhenReleased.call(suspends: suspends) }
            try await scene.expectRestart(of: caller)
        }

        @Test("a trap of a Swift actor's next caller fails only that caller's actor", .proves("worker-6", "task-11"))
        func nextCaller() async {
            await #expect(processExitsWith: .success) {
                let scene = Scene()
                let first = try scene.spawn("first")
                let second = try scene.spawn("second")
                let suspended = Journal<CheckedContinuation<Void, Never>>()
                second.act { _ in
                    await scene.shared.run { isolated in
                        await isolated.suspend(suspended.note)
                        fatalError("planned")
                    }
                }
                let continuation = try #require(await suspended.first(1).first)
                // The second handler resumes while the Swift actor runs for the first.
                first.act { _ in await scene.shared.run { _ in continuation.resume() } }
                #expect(try await first.ask(timeout: .seconds(45)) { .count($0) } == 2)
                try await scene.expectRestart(of: second)
            }
        }

        @Test("a handler gets its turn if a child task traps after a stop", .proves("worker-6", "task-13"))
        func afterStop() async {
            await #expect(processExitsWith: .success) {
                let scene = Scene()
                let actor = try scene.spawn("actor")
                let cancelled = DispatchSemaphore(value: 0)
                let turns = Journal<Bool>()
                let trap: @Sendable () -> Void = {
                    actor.stop()
                    cancelled.wait()
                    fatalError("planned")
                }
                actor.act { _ in
                    await withTaskCancellationHandler {
                        async let _: Void = scene.shared.run { _ in trap() }
                        try? await untilCancelled()
                        turns.note(true)
                    } onCancel: {
                        cancelled.signal()
                    }
                }
                #expect(await turns.first(1, within: 60) == [true])
            }
        }

        @Test("a trap of the host's task ends the process, even in a handler's job", .proves("worker-7"))
        func hostTask() async {
            await #expect(processExitsWith: .failure) {
                let scene = Scene()
                let suspended = Journal<CheckedContinuation<Void, Never>>()
                Task.detached {
                    await scene.shared.run { isolated in
                        await isolated.suspend(suspended.note)
                        fatalError("planned")
                    }
                }
                guard let continuation = await suspended.first(1).first else { return }
                try scene.spawn("caller").act { _ in await scene.shared.run { _ in continuation.resume() } }
                _ = await scene.failures.first(1)
            }
        }

        @Test("a trap of a handler on the system's taskExecutor fails its actor", .proves("worker-6", "task-12"))
        func taskExecutor() async {
            await #expect(processExitsWith: .success) {
                let scene = Scene()
                let actor = try scene.spawn("actor")
                let trap: @Sendable () async -> Void = { fatalError("planned") }
                actor.act { _ in await withTaskExecutorPreference(scene.system.taskExecutor, operation: trap) }
                try await scene.expectRestart(of: actor)
            }
        }

        @Test("a trap of an async start fails a handler that spawns on taskExecutor", .proves("worker-6", "task-12"))
        func startOnTaskExecutor() async {
            await #expect(processExitsWith: .success) {
                let scene = Scene()
                let actor = try scene.spawn("actor")
                actor.act { context in
                    try await withTaskExecutorPreference(scene.system.taskExecutor) {
                        _ = try context.spawn { TrapsInStart() }
                    }
                }
                _ = await scene.failures.first(2)
                try await actor.settle()
                #expect(scene.failures.entries.contains(actor.path))
            }
        }

        @Test("a handler on taskExecutor survives the trap of an actor that it asks", .proves("worker-6", "task-12"))
        func askOnTaskExecutor() async {
            await #expect(processExitsWith: .success) {
                let scene = Scene()
                let actor = try scene.spawn("actor")
                var options = SpawnOptions()
                options.borrowsTaskThreads = true
                let asked = try scene.system.spawn(options: options) { Puppet() }
                actor.act { _ in
                    await withTaskExecutorPreference(scene.system.taskExecutor) {
                        let _: Int? = try? await asked.ask { _ in .act { _ in fatalError("planned") } }
                    }
                }
                try await actor.settle()
            }
        }

        @Test(
            "after the trap of a child task, the handler is cancelled and has no effect",
            .proves("worker-6", "stop-6")
        )
        func childTask() async {
            await #expect(processExitsWith: .success) {
                let scene = Scene()
                let actor = try scene.spawn("actor")
                let gate = AsyncGate()
                let spawns = Journal<Bool>()
                actor.act { context in
                    async let _: Void = { fatalError("planned") }()
                    await gate.wait()
                    spawns.note((try? context.spawn { Puppet() }) != nil)
                    try? await untilCancelled()
                    spawns.note(false)
                }
                _ = await scene.failures.first(1)
                try await actor.settle()
                gate.open()
                #expect(await spawns.first(2, within: 20) == [false, false])
                await scene.system.shutdown()
            }
        }
    }
#endif
