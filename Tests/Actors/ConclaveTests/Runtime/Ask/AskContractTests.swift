import Conclave
import ConclaveTestSupport
import Testing

/// Each kind of failure of an ask, once from a task and once from an actor.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AskContractTests {
    /// A server that is asked by a task and by an actor.
    private struct Scene {
        let world = SteppedWorld(restartIntensity: RestartIntensity(10, per: .seconds(5)))
        let server: ActorRef<Puppet.Message>
        let journal = Journal<String>()
        private let asker: ActorRef<Puppet.Message>

        init(restart: RestartType = .temporary, mailbox: Mailbox = .unbounded) throws {
            server = try world.system.spawn(options: SpawnOptions(restart: restart, mailbox: mailbox)) { Puppet() }
            asker = try world.system.spawn { [journal] in Puppet(journal) }
        }

        /// Asks from the actor, then from the task. When this returns, both requests have been sent.
        func ask(
            timeout: Duration? = nil,
            serverIsIdle: Bool = true,
            _ request: @escaping @Sendable (Reply<Int>) -> Puppet.Message
        ) async -> Task<String, Never> {
            let server = server
            asker.act { context in
                if let timeout {
                    context.ask(server, timeout: timeout, { request($0) }, { .note("inside: \(describe($0))") })
                } else {
                    context.ask(server, { request($0) }, { .note("inside: \(describe($0))") })
                }
            }
            world.settle()
            let ready = world.scheduler.becameReady
            let before = ready.entries.count
            let task = Task {
                await askFailure {
                    if let timeout { return try await server.ask(timeout: timeout) { request($0) } }
                    return try await server.ask { request($0) }
                }
            }
            if serverIsIdle { _ = await ready.first(before + 1) }
            return task
        }

        /// The results of both asks, after everything has run.
        func results(_ task: Task<String, Never>) async -> [String] {
            world.settle()
            let outside = await task.value
            world.settle()
            return journal.entries + ["outside: \(outside)"]
        }
    }

    private func both(_ result: String) -> [String] { ["inside: \(result)", "outside: \(result)"] }

    @Test("an ask inside an actor never blocks: its reply comes back as a message", .proves("ask-5"))
    func pipes() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let server = try world.system.spawn { Puppet() }
        let asker = try world.system.spawn { Puppet(journal) }
        asker.act { context in
            context.ask(server, { .count($0) }, { .note("answer \(describe($0))") })
            journal.note("handler over")
        }
        asker.send(.note("next message"))
        world.settle()
        #expect(journal.entries == ["handler over", "next message", "answer 1"])
        await world.shutdown()
    }

    @Test("the default timeout is 5 s", .proves("ask-1"))
    func defaultTimeout() async throws {
        let scene = try Scene()
        let task = await scene.ask { .keep($0) }
        scene.world.settle()
        scene.world.advance(by: .nanoseconds(4_999_999_999))
        #expect(scene.journal.entries == [])
        scene.world.advance(by: .nanoseconds(1))
        #expect(await scene.results(task) == both("timeout"))
        await scene.world.shutdown()
    }

    @Test("an ask without a reply in time fails with timeout", .proves("ask-8"))
    func timeout() async throws {
        let scene = try Scene()
        let task = await scene.ask(timeout: .seconds(1)) { .keep($0) }
        scene.world.settle()
        scene.world.advance(by: .seconds(1))
        #expect(await scene.results(task) == both("timeout"))
        #expect(scene.world.system.liveTimerCount == 0)
        await scene.world.shutdown()
    }

    @Test("an ask of an actor that has ended fails with noProcess", .proves("ask-8"))
    func noProcess() async throws {
        let scene = try Scene()
        scene.server.stop()
        scene.world.settle()
        let task = await scene.ask(serverIsIdle: false) { .count($0) }
        #expect(await scene.results(task) == both("noProcess"))
        #expect(scene.world.system.liveTimerCount == 0)
        await scene.world.shutdown()
    }

    @Test("an ask of an actor that ends without a reply fails with stopped", .proves("ask-8"))
    func stopped() async throws {
        let scene = try Scene()
        let task = await scene.ask { .keep($0) }
        scene.world.settle()
        scene.server.act { _ in throw Planned() }
        #expect(await scene.results(task) == both("stopped(failed(Planned()))"))
        #expect(scene.world.system.liveTimerCount == 0)
        await scene.world.shutdown()
    }

    @Test("an ask of an actor that restarts fails with restarted", .proves("ask-8"))
    func restarted() async throws {
        let scene = try Scene(restart: .permanent)
        let task = await scene.ask { .keep($0) }
        scene.world.settle()
        scene.server.act { _ in throw Planned() }
        #expect(await scene.results(task) == both("restarted(failed(Planned()))"))
        // This is the message that the handler fails over.
        let again = await scene.ask { .fail($0) }
        #expect(
            await scene.results(again) == ["inside: restarted(failed(Planned()))"]
                + both("restarted(failed(Planned()))")
        )
        #expect(scene.world.system.liveTimerCount == 0)
        await scene.world.shutdown()
    }

    @Test("an ask whose token is dropped fails at once with unanswered", .proves("ask-3", "ask-8"))
    func unanswered() async throws {
        let scene = try Scene()
        let task = await scene.ask { .drop($0) }
        #expect(await scene.results(task) == both("unanswered"))
        #expect(scene.world.system.liveTimerCount == 0)
        await scene.world.shutdown()
    }

    @Test("an actor that asks itself fails with selfCall", .proves("ask-8"))
    func selfCall() async throws {
        let scene = try Scene()
        let journal = scene.journal
        let actor = try scene.world.system.spawn { Puppet(journal) }
        actor.act { $0.ask($0.myself, { .count($0) }, { .note(describe($0)) }) }
        scene.world.settle()
        #expect(scene.journal.entries == ["selfCall"])
        #expect(scene.world.system.liveTimerCount == 0)
        await scene.world.shutdown()
    }

    @Test("an ask fails with mailboxFull if there is no room for its request", .proves("ask-8"))
    func mailboxFull() async throws {
        let scene = try Scene(mailbox: .bounded(1, overflow: .dropNewest))
        scene.server.act { _ in }
        let blocked = Task { [server = scene.server] in await askFailure { try await server.ask { .count($0) } } }
        #expect(await blocked.value == "mailboxFull")
        let actor = try scene.world.system.spawn { [journal = scene.journal] in Puppet(journal) }
        actor.act { [server = scene.server] in
            server.act { _ in }
            $0.ask(server, { .count($0) }, { .note(describe($0)) })
        }
        scene.world.scheduler.runNewestFirst()
        #expect(scene.journal.entries == ["mailboxFull"])
        #expect(scene.world.system.liveTimerCount == 0)
        await scene.world.shutdown()
    }

    @Test("a reply token works once: later replies are discarded and counted", .proves("ask-2"))
    func singleShot() async throws {
        let scene = try Scene()
        let task = await scene.ask { reply in
            .act { _ in for number in 1...3 { reply(number) } }
        }
        #expect(await scene.results(task) == ["inside: 1", "outside: answered: 1"])
        #expect(scene.world.system.lateReplyCount == 4)
        await scene.world.shutdown()
    }

    @Test("a late reply is counted and does not reach the mailbox", .proves("ask-2"))
    func lateReply() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let kept = Journal<Reply<Int>>()
        let server = try world.system.spawn { Puppet() }
        let asker = try world.system.spawn { Puppet(journal) }
        asker.act { context in
            context.ask(
                server,
                timeout: .seconds(1),
                { (reply: Reply<Int>) in .act { _ in kept.note(reply) } },
                { .note(describe($0)) }
            )
        }
        world.settle()
        world.advance(by: .seconds(1))
        let ready = world.scheduler.becameReady.entries.count
        kept.entries[0](1)
        #expect(world.scheduler.becameReady.entries.count == ready, "the asker's mailbox was left alone")
        world.settle()
        #expect(journal.entries == ["timeout"])
        #expect(world.system.lateReplyCount == 1)
        await world.shutdown()
    }

    @Test("the first of reply, DOWN, timeout and cancellation ends the ask", .proves("ask-1"))
    func firstWins() async throws {
        enum Ending: CaseIterable { case reply, down, timeout, cancellation }
        for first in Ending.allCases {
            for second in Ending.allCases where second != first {
                let scene = try Scene()
                let kept = Journal<Reply<Int>>()
                let pending = Journal<PendingAsk>()
                let server = scene.server
                let journal = scene.journal
                let asker = try scene.world.system.spawn { Puppet(journal) }
                asker.act { context in
                    pending.note(
                        context.ask(
                            server,
                            timeout: .seconds(1),
                            { (reply: Reply<Int>) in .act { _ in kept.note(reply) } },
                            { .note(describe($0)) }
                        )
                    )
                }
                scene.world.settle()
                func end(_ ending: Ending) {
                    switch ending {
                    case .reply: for reply in kept.entries { reply(1) }
                    case .down:
                        // The server holds the token now, and replies itself.
                        kept.clear { tokens in
                            server.act { context in
                                withExtendedLifetime(tokens) {}
                                context.stop()
                            }
                        }
                    case .timeout: scene.world.time.advance(by: .seconds(1))
                    case .cancellation: asker.act { $0.cancel(pending.entries[0]) }
                    }
                    scene.world.settle()
                }
                end(first)
                end(second)
                let expected: [String] =
                    switch first {
                    case .reply: ["1"]
                    case .down: ["stopped(normal)"]
                    case .timeout: ["timeout"]
                    case .cancellation: []
                    }
                #expect(scene.journal.entries == expected, "\(first) before \(second)")
                #expect(scene.world.system.liveTimerCount == 0)
                await scene.world.shutdown()
            }
        }
    }

    @Test("an actor that cancels its ask receives no reply, even if it already waits")
    func withdrawn() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let server = try world.system.spawn { Puppet() }
        let asker = try world.system.spawn { Puppet(journal) }
        asker.act { context in
            let waiting = context.ask(server, { .count($0) }, { .note("never \(describe($0))") })
            context.ask(server, { .count($0) }, { .note(describe($0)) })
            world.scheduler.step()  // both replies are in the mailbox now
            context.cancel(waiting)
        }
        world.settle()
        #expect(journal.entries == ["2"])
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("cancelling the asking task ends the ask; the late reply is counted")
    func cancelled() async throws {
        let scene = try Scene()
        let kept = Journal<Reply<Int>>()
        let task = await scene.ask { reply in .act { _ in kept.note(reply) } }
        scene.world.settle()
        task.cancel()
        #expect(await task.value == "CancellationError")
        for reply in kept.entries { reply(7) }
        scene.world.settle()
        #expect(scene.journal.entries == ["inside: 7"])
        #expect(scene.world.system.lateReplyCount == 1)
        #expect(scene.world.system.liveTimerCount == 0)
        await scene.world.shutdown()
    }

    @Test("a reply arrives before the DOWN, even if the actor replies and ends at once", .proves("mail-2"))
    func replyBeforeDown() async throws {
        let scene = try Scene()
        let journal = scene.journal
        let asker = try scene.world.system.spawn { Puppet(journal) }
        asker.act { [server = scene.server] context in
            context.monitor(server) { .note("down \($0)") }
            context.ask(
                server,
                { (reply: Reply<Int>) in
                    .act { context in
                        reply(1)
                        context.stop()
                    }
                },
                { .note(describe($0)) }
            )
        }
        scene.world.settle()
        #expect(journal.entries == ["1", "down normal"])
        await scene.world.shutdown()
    }
}
