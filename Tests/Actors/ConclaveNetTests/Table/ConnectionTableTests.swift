import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

extension Loopback {
    /// Ordinary servers with their clients. The library sees the same events from some of them, so no default serves
    /// all. Those rows set their option. A change of a rule must keep each row as it is.
    @Suite("Ordinary servers on TCP") struct ConnectionTableTests {
        private static let ends: [TableRow] = [
            .chat("a chat with silent clients, with finish() in inputEnded", talks: false, subscribes: false),
            .chat("a chat with clients that talk, with finish() in inputEnded", talks: true, subscribes: false),
            .chat("a chat that subscribes, with silent clients", talks: false, subscribes: true),
            .chat("a chat that subscribes, with clients that talk", talks: true, subscribes: true),
            // Each of these waits for jobs like a long poll, so it calls `finish()` in `inputEnded`.
            .pull("jobs by run", asks: false, .silent),
            .pull("jobs by run, acknowledged", asks: false, .acknowledges),
            .pull("jobs by ask", asks: true, .silent),
            .pull("jobs by ask, acknowledged", asks: true, .acknowledges),
            .pull("jobs by ask, put back", asks: true, .requeues),
            .pull("jobs by ask, after a greeting", asks: true, .greets),
            .pull("jobs by ask, for credit", asks: true, .givesCredit),
            .session("a session by ask", asks: true, .plain),
            .session("a session by ask that ends late", asks: true, .endsLate),
            .session("a session by ask that greets", asks: true, .greets),
            .session("a session by run", asks: false, .plain),
            .session("a session by run that ends late", asks: false, .endsLate),
            .session("a report by ask", asks: true, .reports),
            .session("a report by run", asks: false, .reports),
            .session("a report that a message begins", asks: true, .reportsByMessage),
        ]

        /// `InputPace` exists for the first five.
        private static let flows: [TableRow] = [
            .late("late answers", megabytes: 24, factor: 2),
            .late("late answers to a long upload", megabytes: 40, factor: 2),
            .late("late answers by ask", megabytes: 40, factor: 2, asks: true),
            .late("large late answers", megabytes: 10, factor: 4),
            .crawl("a slow worker, and small pieces", pieceBytes: 4096),
            .crawl(
                "a slow worker, and large pieces, with outputLimitBytes",
                pieceBytes: 12 << 20,
                outputLimitBytes: 32 << 20
            ),
            .duplex(
                "ticks, without pausesInputAutomatically",
                snapshot: 8,
                tickBytes: 4000,
                upload: 4,
                isIndependent: true
            ),
            .duplex("fast ticks after a short snapshot", snapshot: 2, tickBytes: 20_000, upload: 14),
            .duplex("an upload after a snapshot", snapshot: 8, tickBytes: 0, upload: 30),
            .echoMemory("clients of an echo with a heartbeat never read", beats: true, reading: 0, limit: 6),
            .echoMemory("clients of an echo lag", beats: false, reading: 12, limit: 8),
            .echo("an echo of 8 MB, without pausesInputAutomatically", megabytes: 8, pauses: false),
            .echo("an echo of 8 MB with a heartbeat", megabytes: 8, beats: true),
            .echo("an echo of 8 MB through a relay", megabytes: 8, isRelayed: true),
            .echo("an echo of 2 MB beside clients that never read", megabytes: 2, hogs: 6),
            .echo("an echo of 3 MB beside clients that never read", megabytes: 3, hogs: 6),
            .echo(
                "eight echoes of 8 MB with a heartbeat, with readAheadLimitBytes",
                megabytes: 8,
                clients: 8,
                beats: true,
                readAheadLimitBytes: .max
            ),
            .flood("an echo of a flood"),
        ]

        /// Variants of other rows. The quick size keeps each kind of server, and each option.
        private static let variants: Set<String> = [
            "late answers to a long upload", "large late answers", "an upload after a snapshot",
            "clients of an echo lag", "an echo of 3 MB beside clients that never read",
        ]

        private static var rows: [TableRow] {
            let quickFlows: [TableRow] = flows.filter { !variants.contains($0.testDescription) }
            return ends + testSize(quick: quickFlows, full: flows)
        }

        @Test("each server works, by default or with its option", .timeLimit(.minutes(10)), arguments: rows)
        func works(_ row: TableRow) async throws {
            let site = TableSite()
            await #expect(throws: Never.self) { try await row.run(site) }
            site.resumeClock()
            await site.system.shutdown(within: .zero)
        }

        @Test("each server works in the same way on simulated connections", .timeLimit(.minutes(10)), arguments: rows)
        func worksInSimulation(_ row: TableRow) throws {
            // The rows poll their actors, so chunks must arrive although actors are ready.
            var configuration = Simulation.Configuration()
            configuration.earlyAlarmsPerMille = 200
            configuration.earlyAlarmWindow = .milliseconds(5)
            for seed in testSeeds(count: testSize(quick: 1, full: 3)) {
                let simulation = Simulation(seed: seed, configuration)
                let site = try TableSite(in: simulation)
                #expect(throws: Never.self, "seed \(seed)") { try simulation.run { try await row.run(site) } }
            }
        }
    }
}
