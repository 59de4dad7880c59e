#if os(Linux)
    import ConclaveSystem
    import ConclaveTestSupport
    import Dispatch
    import Glibc
    import Testing

    @testable import Conclave

    /// Each test has a process of its own. Root has neither limit, so that process becomes another user.
    @Suite(.timeLimit(.minutes(1))) struct ThreadLimitTests {
        /// False in a user namespace that has no other user than root.
        private static let canChangeUser =
            getuid() == 0 && FileSystem.text(of: "/proc/self/uid_map").contains("4294967295")

        @Test(
            "under a limit of 64 threads, blocking actions wait and actors run",
            .proves("worker-9"),
            .enabled(if: canChangeUser, "this user cannot become another one")
        )
        func fewThreads() async {
            await #expect(processExitsWith: .success) {
                var limit = rlimit(rlim_cur: 64, rlim_max: 64)
                try #require(setuid(54322) == 0 && setrlimit(Int32(__RLIMIT_NPROC.rawValue), &limit) == 0)
                let system = ActorSystem("limited", workers: 2)
                let events = Journal<String?>()
                system.onLog { if $0.fields["event"] != "workerBlocked" { events.note($0.fields["event"]) } }
                let gate = DispatchSemaphore(value: 0)
                let agents = (0..<100).map { _ in Agent(0, in: system) }
                for agent in agents { agent.sendBlocking { _ in gate.wait() } }
                #expect(await events.first(1) == ["threadsLimited"])
                #expect(try await Agent(1, in: system).get(timeout: .seconds(45)) == 1)
                #expect(DispatchThreads.inUse <= 32)
                for _ in agents { gate.signal() }
                for agent in agents { #expect(await agent.settled()) }
            }
        }

        @Test("threads that a sender of low priority causes have the usual priority", .proves("worker-10"))
        func lowPriority() async {
            await #expect(processExitsWith: .success) {
                if Self.canChangeUser { try #require(setuid(54323) == 0) }
                let kind = Int32(PRIO_PROCESS.rawValue)
                let usual = getpriority(kind, id_t(getpid()))
                let system = ActorSystem("idle")
                // More than Dispatch has idle threads.
                let options = SpawnOptions(runsOn: .ownThread)
                let actors = try (0..<16).map { _ in try system.spawn(options: options) { Puppet() } }
                let values = Journal<Int32>()
                DispatchQueue.global(qos: .background).async {
                    setpriority(kind, 0, 19)
                    for actor in actors {
                        actor.act { _ in
                            values.note(getpriority(kind, 0))
                            DispatchSemaphore(value: 0).wait()
                        }
                    }
                }
                #expect(await values.first(16, within: 45).count { $0 <= max(usual, 0) } == 16)
            }
        }

        @Test("the control group with the fewest remaining threads counts", .proves("worker-9"))
        func controlGroups() {
            let groups = ControlGroups(membership: "0::/a/b", mounts: "1 0 0:1 / /cg rw - cgroup2 cgroup2 rw")
            var files = ["/cg/a/b/pids.max": "max\n", "/cg/a/b/pids.current": "4\n", "/cg/a/pids.current": "70\n"]
            #expect(groups.remainingThreads { files[$0] ?? "" } == nil)
            files["/cg/a/b/pids.max"] = "64\n"
            #expect(groups.remainingThreads { files[$0] ?? "" } == 60)
            files["/cg/a/pids.max"] = "100\n"
            #expect(groups.remainingThreads { files[$0] ?? "" } == 30)
        }
    }
#endif
