#if os(Linux)
    import ConclaveTestSupport
    import Dispatch
    import Testing

    @testable import Conclave
    @testable import ConclaveNet

    @Suite("Timers and the watchdog of a system with sockets", .admitted(.alone), .timeLimit(.minutes(2)))
    struct AlarmTests {
        private static let hangLimit = Duration.seconds(45)

        private func system(watchdog: Duration) throws -> ActorSystem {
            let system = ActorSystem("alarms", workers: 1, watchdog: watchdog)
            _ = try #require(try system.poller(EpollPoller.init))
            return system
        }

        private func add(to system: ActorSystem, at deadline: UInt64, _ action: @escaping @Sendable () -> Void) {
            system.timers.add(TimerCallback { _ in action() }, deadline: deadline)
        }

        /// Returns when a worker has begun `action`. An ask would not do, because it may run on this task's thread.
        private func begin(on agent: Agent<Int>, _ action: @escaping @Sendable () -> Void) async {
            await withCheckedContinuation { began in
                agent.send { _ in
                    began.resume()
                    action()
                }
            }
        }

        @Test("a system that has stopped releases its alarms, which own descriptors")
        func released() async throws {
            let system = try system(watchdog: .milliseconds(100))
            weak var timers: (any Alarm)?
            weak var watchdog: (any Alarm)?
            timers = try system.poller(EpollPoller.init)?.timerAlarm
            watchdog = try system.poller(EpollPoller.init)?.watchdogAlarm
            try await system.clock.sleep(for: .milliseconds(1))  // gives both alarms a handler
            #expect(timers != nil && watchdog != nil)
            await system.shutdown()
            // A thread that is leaving the system may still hold them.
            let end = ContinuousClock.now + Self.hangLimit
            while timers != nil || watchdog != nil, ContinuousClock.now < end { await Task.yield() }
            #expect(timers == nil, "the stopped system still holds the alarm of its timers")
            #expect(watchdog == nil, "the stopped system still holds the alarm of its watchdog")
            withExtendedLifetime(system) {}
        }

        @Test("an idle worker fires timers itself")
        func onWorker() async throws {
            let system = try system(watchdog: .seconds(1000))
            // The fallback fires a timer if the worker gets no processor for a millisecond.
            var isOnWorker = false
            let end = ContinuousClock.now + Self.hangLimit
            while !isOnWorker, ContinuousClock.now < end {
                isOnWorker = await withCheckedContinuation { result in
                    add(to: system, at: system.timers.deadline(after: .milliseconds(1))) {
                        result.resume(returning: ThreadState.current.pointee.worker != nil)
                    }
                }
            }
            #expect(isOnWorker, "the fallback fired every timer, although the worker was idle")
            await system.shutdown()
        }

        @Test("timers fire in order and not early, also if the worker blocks", arguments: [false, true])
        func order(isBlocked: Bool) async throws {
            let system = try system(watchdog: .seconds(1000))
            let gate = DispatchSemaphore(value: 0)
            if isBlocked { await begin(on: Agent(0, in: system)) { gate.wait() } }
            let (fired, sink) = AsyncStream<UInt64>.makeStream()
            let start = system.timers.now
            let deadlines = (1...200).map { start + $0 * 100_000 }
            for deadline in deadlines { add(to: system, at: deadline) { sink.yield(min(deadline, system.timers.now)) } }
            #expect(await fired.prefix(deadlines.count).reduce(into: []) { $0.append($1) } == deadlines)
            gate.signal()
            await system.shutdown()
        }

        @Test("a blocked worker is replaced after any number of cancelled checks")
        func watchdog() async throws {
            let system = try system(watchdog: .milliseconds(10))
            let blocked = Agent(0, in: system)
            let other = Agent(0, in: system)
            for wakeUps in 0..<12 {
                for _ in 0..<wakeUps { await begin(on: other) {} }
                let gate = DispatchSemaphore(value: 0)
                await begin(on: blocked) { gate.wait() }
                other.send { _ in gate.signal() }
                #expect(await blocked.settled())
            }
            await system.shutdown()
        }
    }
#endif
