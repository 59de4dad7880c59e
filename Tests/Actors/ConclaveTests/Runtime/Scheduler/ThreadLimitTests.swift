#if os(Linux)
    import ConclaveSystem
    import ConclaveTestSupport
    import Dispatch
    import Foundation
    import Glibc
    import Testing

    @testable import Conclave

    /// Each test has a process of its own. Root has neither limit, so that process becomes another user.
    @Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct ThreadLimitTests {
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
                try Self.limitThreads(to: 64, asUser: 54322)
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

        @Test(
            "with 128 threads, 100 traps are survived and blocking code still runs",
            .proves("worker-7", "worker-9"),
            .enabled(if: canChangeUser, "this user cannot become another one")
        )
        func trapsWithFewThreads() async {
            await #expect(processExitsWith: .success) {
                try Self.limitThreads(to: 128, asUser: 54324)
                let system = ActorSystem("limited", workers: 2, trapIsolation: .upTo(128), failureOutput: .none)
                try await Self.trap(times: 100, in: system)
                let agent = Agent(0, in: system)
                agent.sendBlocking { $0 = 1 }
                #expect(try await agent.get(timeout: .seconds(45)) == 1)
            }
        }

        @Test(
            "if traps use up the threads, the process warns and ends instead of hanging",
            .proves("worker-7"),
            .enabled(if: canChangeUser, "this user cannot become another one")
        )
        func trapsBeyondThreads() async {
            let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
                try Self.limitThreads(to: 64, asUser: 54325)
                let system = ActorSystem("limited", workers: 2, trapIsolation: .upTo(128))
                try await Self.trap(times: 64, in: system)
            }
            let printed = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
            // The count depends on the threads that the process has at its start.
            let count = (40...54).first { printed.contains("survive only \($0) traps") } ?? 0
            #expect(printed.contains("survived trap \(count)\n") && !printed.contains("survived trap \(count + 1)"))
        }

        @Test(
            "ulimit -u does not limit root",
            .proves("worker-9"),
            .enabled(if: canChangeUser, "this user is not root")
        )
        func root() async {
            await #expect(processExitsWith: .success) {
                try Self.limitThreads(to: 16, asUser: 0)
                #expect(ThreadShares.limit > 8)
            }
        }

        @Test(
            "threads that the user has already count toward ulimit -u",
            .proves("worker-9"),
            .enabled(if: canChangeUser, "this user cannot become another one")
        )
        func otherThreads() async {
            await #expect(processExitsWith: .success) {
                try Self.limitThreads(to: 128, asUser: 54326)
                for _ in 0..<80 { Thread.detachNewThread { DispatchSemaphore(value: 0).wait() } }
                #expect((16...24).contains(ThreadShares.limit))
            }
        }

        @Test("ulimit -u counts the threads of one user, and exempts root outside a namespace", .proves("worker-9"))
        func allowance() {
            func threads(user: Int, capabilities: String = "0", map: String = "0 0 4294967295") -> [Int] {
                let files = [
                    "/proc/thread-self/status": "Uid:\t\(user)\t9\t9\t9\nCapEff:\t\(capabilities)\n",
                    "/proc/self/uid_map": map,
                    "/proc/1/status": "Uid:\t7\t0\t0\t0\nThreads:\t28\n",
                    "/proc/2/status": "Uid:\t8\t7\t7\t7\nThreads:\t50\n",
                ]
                let allowance = ThreadAllowance(userLimit: 128, groupsLeave: nil) {
                    files[$0] ?? ""
                } processes: {
                    ["1", "2", "3", "self"]
                }
                return [allowance.forActors(afterLosing: 0), allowance.forActors(afterLosing: 40), allowance.forTraps]
            }
            #expect(threads(user: 7) == [50, 30, 90])
            #expect(threads(user: 0) == [352, 352, 256])
            #expect(threads(user: 7, capabilities: "0000000001000000") == [352, 352, 256])
            #expect(threads(user: 0, capabilities: "000001ffffffffff", map: "0 1000 1") == [64, 44, 118])
        }

        private static func limitThreads(to count: rlim_t, asUser user: uid_t) throws {
            var limit = rlimit(rlim_cur: count, rlim_max: count)
            try #require(setuid(user) == 0 && setrlimit(Int32(__RLIMIT_NPROC.rawValue), &limit) == 0)
        }

        private static func trap(times: Int, in system: ActorSystem) async throws {
            for number in 1...times {
                let options = SpawnOptions(runsOn: number % 2 == 0 ? .workers : .ownThread)
                let actor = try system.spawn(options: options) { Puppet() }
                actor.act { _ in fatalError("planned") }
                _ = try await actor.terminated()
                FileHandle.standardError.write(Data("survived trap \(number)\n".utf8))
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
