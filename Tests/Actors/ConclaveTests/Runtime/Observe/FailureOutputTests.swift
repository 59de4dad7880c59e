import ConclaveTestSupport
import Foundation
import Testing

@testable import Conclave

@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct FailureOutputTests {
    /// An exit test observes only what is printed before its body returns, and the log prints on another thread.
    private static func waitForOutput() { while !FailureLog.shared.finish() {} }

    #if os(Linux) || os(macOS)
        @Test("a failure is printed on standard error, unless that is turned off", .proves("observe-2"))
        func lines() async throws {
            let printed = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
                let system = ActorSystem("bank")
                let alice = try system.spawn("alice") { Puppet() }
                alice.act { _ in throw Planned() }
                _ = try await alice.terminated()
                // The caller gets the error, so it is not printed.
                #expect(throws: Planned.self) {
                    try system.spawn("bob") { Puppet(starting: { _ in throw Planned() }) }
                }
                Self.waitForOutput()
            }
            let lines = String(decoding: try #require(printed).standardErrorContent, as: UTF8.self)
            #expect(lines.contains("conclave: bank: /alice failed: Planned()\n"))
            #expect(!lines.contains("bob"))

            let silent = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
                let system = ActorSystem("bank", failureOutput: .none)
                let alice = try system.spawn("alice") { Puppet() }
                alice.act { _ in throw Planned() }
                _ = try await alice.terminated()
                Self.waitForOutput()
            }
            #expect(!String(decoding: try #require(silent).standardErrorContent, as: UTF8.self).contains("conclave:"))
        }

        @Test("a finished child's start is printed if it fails in a group restart", .proves("observe-2"))
        func startInGroup() async throws {
            let printed = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
                let scheduler = SteppedScheduler()
                let time = VirtualTime()
                let system = ActorSystem("shop", scheduler: scheduler, time: time, failureOutput: .standardError)
                let family = Family()
                try system.spawn("parent") { family.parent(.oneForAll, [.init("a"), .init("job", .transient)]) }
                family.ref("job").act { $0.stop() }
                scheduler.settle()
                family.failNextStart(of: "job")
                family.ref("a").kill()
                scheduler.settle()
                Self.waitForOutput()
            }
            #expect(String(decoding: printed.standardErrorContent, as: UTF8.self).contains("/parent/job failed"))
        }

        @Test("mail that children lose because their parent stops is printed", .proves("stop-10"))
        func mailOfChildren() async throws {
            let printed = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
                let scheduler = SteppedScheduler()
                let system = ActorSystem(
                    "shop",
                    scheduler: scheduler,
                    time: VirtualTime(),
                    failureOutput: .standardError
                )
                try system.spawn("parent") { Puppet() }.act { context in
                    let child = try context.spawn("child") { Puppet() }
                    child.act { _ in throw Planned() }
                    for _ in 0..<3 { child.send(.note("lost")) }
                    context.stop()
                }
                scheduler.settle()
                Self.waitForOutput()
            }
            let lines = String(decoding: try #require(printed).standardErrorContent, as: UTF8.self)
            #expect(lines.contains("shop: 3 messages were dropped when /parent ended, the first for /parent/child"))
        }

        @Test("a flood of warnings hides no error of any module", .proves("observe-11"))
        func warnings() async throws {
            let printed = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
                let system = ActorSystem("shop")
                for _ in 0..<1000 { system.logLines.publish(LogLine(.warning, "slow", event: "cluster")) }
                system.logLines.publish(LogLine(.error, "bro\u{1B}ken", event: "raft"))
                system.logLines.publish(LogLine(.info, "elected", event: "raft"))
                Self.waitForOutput()
            }
            let lines = String(decoding: printed.standardErrorContent, as: UTF8.self)
            #expect(lines.contains("conclave: shop: slow\n") && lines.contains("more warnings were not printed"))
            #expect(lines.contains(#"conclave: shop: bro\u{1B}ken"#) && !lines.contains("elected"), "\(lines)")
        }

        @Test("a system that exceeds its restart intensity prints which actor caused it")
        func givenUp() async throws {
            let printed = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
                let system = ActorSystem("bank", restartIntensity: .otp)
                let alice = try system.spawn("alice", options: .permanent) { Puppet() }
                for _ in 0..<2 { alice.act { $0.stop() } }
                await #expect(throws: SupervisionError.self) { try await system.run() }
                Self.waitForOutput()
            }
            let lines = String(decoding: try #require(printed).standardErrorContent, as: UTF8.self)
            #expect(lines.contains("bank: the system ends with all its actors: /alice was restarted too often\n"))
        }

        @Test("a flood of one kind of line hides no other kind", .proves("observe-2"))
        func kinds() async throws {
            let printed = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
                let system = ActorSystem("bank")
                for level in [LogLine.Level.warning, .error] {
                    for _ in 0..<1000 { system.logLines.publish(LogLine(level, "flood", event: "flood")) }
                }
                system.logLines.publish(LogLine(.warning, "rare warning", event: "rare"))
                system.logLines.publish(LogLine(.error, "rare error", event: "rare"))
                Self.waitForOutput()
            }
            let text = String(decoding: printed.standardErrorContent, as: UTF8.self)
            #expect(text.contains("rare warning") && text.contains("rare error"))
            #expect(text.contains("more warnings were not printed") && text.contains("more failures were not printed"))
        }

        @Test("actors continue while standard error is blocked", .proves("observe-2"))
        func blockedOutput() async {
            await #expect(processExitsWith: .success) {
                let standardError = dup(2)
                // A full pipe without a reader.
                let pipe = Pipe()
                dup2(pipe.fileHandleForWriting.fileDescriptor, 2)
                _ = fcntl(2, F_SETFL, O_NONBLOCK)
                let text = [UInt8](repeating: 65, count: 1 << 16)
                while write(2, text, text.count) > 0 {}
                _ = fcntl(2, F_SETFL, 0)
                let system = ActorSystem("loud", restartIntensity: RestartIntensity(100_000, per: .seconds(1)))
                let actor = try system.spawn(options: .permanent) { Puppet() }
                for _ in 0..<10_000 { actor.act { _ in throw Planned() } }
                try await actor.settle()
                #expect(system.counts.restarts == 10_000)
                await system.shutdown()
                dup2(standardError, 2)
                withExtendedLifetime(pipe) {}
            }
        }

        @Test("a closed standard error does not end the program")
        func closedOutput() async {
            await #expect(processExitsWith: .success) {
                signal(SIGPIPE, SIG_DFL)
                let standardError = dup(2)
                let pipe = Pipe()
                dup2(pipe.fileHandleForWriting.fileDescriptor, 2)
                try pipe.fileHandleForReading.close()
                try pipe.fileHandleForWriting.close()
                let system = ActorSystem("alone")
                let actor = try system.spawn { Puppet() }
                actor.act { _ in throw Planned() }
                _ = try await actor.terminated()
                Self.waitForOutput()
                await system.shutdown()
                dup2(standardError, 2)
            }
        }
    #endif

    @Test("at most ten lines are printed per second, and the rest are counted", .proves("observe-2"))
    func limit() {
        var limit = LineLimit(lines: 10)
        let second: UInt64 = 1_000_000_000
        func verdicts(_ count: Int, at now: UInt64) -> [String] {
            (0..<count).map { _ in
                switch limit.record(at: now) {
                case .print: "print"
                case .count(let delay): delay.map { "count after \($0)" } ?? "count"
                }
            }
        }
        #expect(verdicts(12, at: second) == Array(repeating: "print", count: 10) + ["count after \(second)", "count"])
        // Ten lines still wait to be printed, so no more are accepted.
        #expect(verdicts(1, at: 3 * second) == ["count"])
        for _ in 0..<10 { limit.recordPrinted() }
        #expect(limit.takeUnprinted() == 3)
        #expect(verdicts(1, at: 5 * second) == ["print"])
    }

    @Test("a failure is printed as one line of limited length")
    func oneLine() throws {
        struct Long: Error, CustomStringConvertible {
            var description: String { "first\nsecond\r\n" + String(repeating: "x", count: 5000) }
        }
        let line = SystemEvent.actorFailed(path: "/a", error: Long()).failureLine(in: "bank")
        #expect(line.hasPrefix("conclave: bank: /a failed: first second xxx"))
        #expect(line.utf8.count < 1100 && !line.contains("\n"))
    }
}
