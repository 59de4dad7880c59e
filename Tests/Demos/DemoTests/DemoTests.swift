// Runs each demo as a user would, and checks what it prints, so that none can rot.

import ConclaveTestSupport
import Foundation
import Testing

@Suite(.admitted(.realTime), .timeLimit(.minutes(5))) struct DemoTests {
    @Test("Bank: accounts restart after a crash, and the bank ends after too many")
    func bank() throws {
        let run = try Run("demo-bank")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("✓ alice has 70"))
        #expect(run.text.contains("✓ the system counts one restart"))
        #expect(run.text.contains("/bank/alice was started again (1)"))
        #expect(run.text.contains("✓ the supervisor gave up"))
        #expect(run.text.contains("dead letter for /bank/bob"))
    }

    @Test("Agents: held sends, failure and blocking actions, as the demo says")
    func agents() throws {
        let run = try Run("demo-agents")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("✓ after all of them: 80000"))
        #expect(run.text.contains("✓ the journal says: shipped the first order"))
        #expect(run.text.contains("✓ restarted with 20, it ran what had waited: 21"))
        #expect(run.text.contains("✓ they waited side by side"))
    }

    @Test("WorkQueue: all jobs are done, and a failed job is tried again")
    func workQueue() throws {
        // From 32 jobs on, the demo fails unless pulling is faster. Scripts/check --full runs that.
        let run = try Run("demo-work-queue", "--jobs", "31")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("✓ after that it accepts no more jobs"))
        #expect(run.text.contains("✓ 1 job failed"))
    }

    @Test("ParallelSum: the sum of all cores is that of one, and the speed-up is printed")
    func parallelSum() throws {
        let run = try Run("demo-parallel-sum", "--numbers", "2000000")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("✓ the sums agree"))
        #expect(run.text.contains("speed-up: "))
    }

    @Test("ChatServer: each of thousands of idle connections has its own actor")
    func chatServer() throws {
        let run = try Run("demo-chat-server")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("bytes for a connection"))
        #expect(
            run.text.contains("✓ 10000 clients heard it")
                || run.text.contains("connections have to do instead of 10000")
        )
        #expect(run.text.contains("✓ the room is empty"))
    }

    @Test("ReplicatedAgent: actions run on three nodes and survive a lost leader")
    func replicatedAgent() throws {
        let run = try Run("demo-replicated-agent")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("✓ one of them got it, and all nodes agree"))
        #expect(run.text.contains("✓ the next action was applied after"))
        #expect(run.text.contains("✓ asked through it, Emma is with no reader"))
    }

    @Test("SimulatedBank: explore finds the ordering bug, explains it and repeats it")
    func simulatedBank() throws {
        let run = try Run("demo-simulated-bank")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("is overdrawn"))
        #expect(run.text.contains("teller-1 -> alice: take(70)"))
        #expect(run.text.contains("✓ 1000 runs pass"))
    }

    @Test("JobService: limits rates, finishes jobs at the shutdown, and loses no job")
    func jobService() throws {
        let run = try Run("demo-job-service", "--customers", "100", "--seeds", "10")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("✓ the fourth job in a minute was refused"))
        #expect(run.text.contains("✓ the job finished, and its caller has the result"))
        #expect(run.text.contains("✓ no job was lost or finished twice: 10 seeds"))
    }

    @Test("Cluster: the counter moves when its process is killed, and the chat continues")
    func cluster() throws {
        let run = try Run("demo-cluster")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("✓ all 3 running servers heard it"))
        #expect(run.text.contains("✓ the counter moved to"))
        #expect(run.text.contains("✓ its token rose from"))
        #expect(run.text.contains("✓ all 2 running servers heard it"))
        #expect(run.text.contains("singleton \"counter\""))
        #expect(run.text.contains("✓ no process and no file is left"))
    }

    @Test("Cluster: if the demo is killed, its servers end and remove their files")
    func killedCluster() throws {
        // The servers share the demo's output, so the run ends only when all of them have ended.
        let run = try Run("demo-cluster", killedAfter: "to the group")
        let rest = try #require(run.text.components(separatedBy: "their logs are in ").dropFirst().first)
        let directory = String(rest.prefix { $0 != "\n" })
        #expect(!FileManager.default.fileExists(atPath: directory), "\(run.text)")
    }

    @Test("DurableBank: the sum holds while the servers are killed in turns and at once")
    func durableBank() throws {
        let run = try Run("demo-durable-bank", "--transfers", "10")
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("kill -9 of n3 during the transfers"))
        #expect(run.text.contains("✓ the sum is still 2000"))
        #expect(run.text.contains("✓ each account has its balance again"))
    }

    @Test("Shop: no order is charged twice while the servers are killed in turns")
    func shop() throws {
        let run = try Run("demo-shop", "--orders", "9")
        #expect(run.status == 0, "\(run.text)")
        // The payment service fails at random, so one order may use up its three attempts.
        #expect(["shipped", "failed"].contains { run.text.contains("sees order 3: \($0)") }, "\(run.text)")
        #expect((1...9).contains { run.text.contains(" \($0) orders were shipped") }, "\(run.text)")
        #expect(run.text.contains("✓ each order was charged once or not at all"))
        #expect(run.text.contains("✓ the stock adds up"))
    }

    @Test("Shop: SQLite equals the cluster after kill -9 of the reader and of all servers")
    func warehouse() throws {
        let temporary = try TemporaryDirectory.created()
        let file = temporary.url.appending(path: "orders.db")
        let run = try Run("demo-shop", "--orders", "6", "--sqlite", file.path)
        #expect(run.status == 0, "\(run.text)")
        #expect(run.text.contains("✓ its last page is not committed"))
        #expect(run.text.contains("✓ the database has exactly the cluster's 5 orders"))
        let again = try Run("demo-shop", "--sqlite", file.path)
        #expect(again.status == 1 && again.text.contains("Pass a new file"), "\(again.text)")
    }

    @Test("every demo has --help, and says how it is used after a wrong argument")
    func usage() throws {
        for demo in [
            "bank", "agents", "work-queue", "parallel-sum", "chat-server", "replicated-agent", "simulated-bank",
            "job-service", "cluster", "durable-bank", "shop",
        ] {
            let help = try Run("demo-\(demo)", "--help")
            #expect(help.status == 0)
            #expect(help.text.contains("usage: demo-\(demo)"))
            let wrong = try Run("demo-\(demo)", "--nonsense")
            #expect(wrong.status == 2)
            #expect(wrong.text.contains("usage: demo-\(demo)"))
        }
    }
}

/// A program that has run, with all it printed.
private struct Run {
    let status: Int32
    let text: String

    init(_ name: String, _ arguments: String..., killedAfter mark: String? = nil) throws {
        let process = Process()
        let program = try #require(Self.program(name), "\(name) has not been built")
        process.executableURL = program
        process.arguments = arguments
        let output = Pipe()
        process.standardOutput = output
        process.standardError = output
        try process.run()
        var start = Data()
        if let mark {
            while !String(decoding: start, as: UTF8.self).contains(mark) {
                let more = output.fileHandleForReading.availableData
                if more.isEmpty { break }
                start += more
            }
            if process.isRunning { kill(process.processIdentifier, SIGKILL) }
        }
        text = String(decoding: start + output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        status = process.terminationStatus
        // On a busy machine, the watchdog may take any handler for a blocked one.
        let printed = text.split(separator: "\n").filter {
            $0.hasPrefix("conclave: ") && !$0.contains("kept its thread")
        }
        #expect(printed == [], "\(name) prints a warning")
    }

    /// The programs lie beside the test bundle.
    private static func program(_ name: String) -> URL? {
        #if os(macOS)
            // A helper program loads the tests, so only a class leads to their bundle.
            final class Marker {}
            let tests = Bundle(for: Marker.self).bundleURL
        #else
            let tests = URL(fileURLWithPath: CommandLine.arguments[0])
        #endif
        let program = tests.deletingLastPathComponent().appending(path: name)
        return FileManager.default.isExecutableFile(atPath: program.path) ? program : nil
    }
}
