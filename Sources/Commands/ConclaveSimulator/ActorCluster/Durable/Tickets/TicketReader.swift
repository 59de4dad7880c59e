import ConclaveCluster
import ConclaveClusterState
import ConclaveSimulation
import Synchronization

/// Keeps a copy of the tickets from their feed of changes, as a warehouse would.
///
/// It stores each page together with its position. It crashes at any page, and continues on any server and build.
final class TicketReader: Sendable {
    /// What survives the reader's crashes.
    private struct Database {
        /// The last step of each ticket.
        var steps: [String: Int] = [:]
        var position: String?
        /// Only the latest run may write.
        var lastRun = 0
    }

    /// One start of the reader.
    private struct Run {
        let number: Int
        let program: DurableProgram
        /// It crashes before it stores this page. Nil stops after the first current page.
        let fatalPage: Int?
    }

    private let runState: RunState
    private let tickets: TicketLoad
    private let pageChanges: Int
    private let recentChanges: Int
    private let keepsDeletions: Bool
    private let database = Mutex(Database())

    init(_ runState: RunState, _ tickets: TicketLoad) {
        self.runState = runState
        self.tickets = tickets
        var random = runState.simulation.makeRandom()
        pageChanges = random.number(1...3)
        recentChanges = random.number(1...6)
        keepsDeletions = !random.oneIn(8)
    }

    func configure(_ options: inout ActorClusterOptions) {
        options.durable.feedLimits.pageChanges = pageChanges
        options.durable.feedLimits.recentChanges = recentChanges
        if !keepsDeletions { options.durable.feedLimits.deletionBytes = 0 }
    }

    /// Ends the previous run. One run in eight has lost its database.
    func restart(on program: DurableProgram, _ random: inout SimulationRandom) {
        let run = begin(on: program, fatalPage: random.number(2...9), isEmpty: random.oneIn(8))
        let lifetime = random.milliseconds(20...3_000)
        runState.launch("a reader of changes", on: program.cluster, in: program.process) { [self] in
            await withTaskGroup(of: Void.self) { group in
                group.addTask { try? await self.read(run) }
                group.addTask { try? await program.cluster.system.clock.sleep(for: lifetime) }
                await group.next()
                group.cancelAll()
            }
        }
    }

    /// The reader reaches a current page on each server.
    func verify(_ programs: [DurableProgram]) async throws {
        for program in programs { try await read(begin(on: program, fatalPage: nil, isEmpty: false)) }
    }

    private func begin(on program: DurableProgram, fatalPage: Int?, isEmpty: Bool) -> Run {
        database.withLock { database in
            if isEmpty { database = Database(lastRun: database.lastRun) }
            database.lastRun += 1
            return Run(number: database.lastRun, program: program, fatalPage: fatalPage)
        }
    }

    private func isLatest(_ run: Run) -> Bool {
        runState.isRunning(run.program.process) && database.withLock { $0.lastRun == run.number }
    }

    private func read(_ run: Run) async throws {
        do {
            switch run.program.build {
            case .old: try await read(OldTicket.self, run)
            case .new: try await read(NewTicket.self, run)
            }
        } catch let error as ClusterError where [.positionLost, .invalid].contains(error.reason) && isLatest(run) {
            guard error.reason == .positionLost, !keepsDeletions else {
                return runState.fail("changes", "\(run.program.process) refuses the position: \(error)")
            }
            database.withLock { $0 = Database(lastRun: $0.lastRun) }
            try await read(run)
        }
    }

    private func read<Size>(_ type: Ticket<Size>.Type, _ run: Run) async throws {
        let start = tickets.knownStep
        let position = database.withLock { $0.position }
        var number = 0
        for try await page in run.program.cluster.changes(of: type, after: position, timeout: Callers.usualTimeout) {
            number += 1
            guard isLatest(run), number != run.fatalPage else { return }
            runState.check { () throws(Violation) in
                let steps = try store(page)
                let name = "the copy after page \(number) on \(run.program.process)"
                if page.isCurrent { try tickets.observe(copy: steps, of: name, since: start) }
            }
            if page.isCurrent, run.fatalPage == nil { return }
        }
    }

    /// Returns the last step of each key, or 0.
    private func store<Size>(_ page: DurableChanges<Ticket<Size>>.Page) throws(Violation) -> [Int] {
        var steps = database.withLock { $0.steps }
        for change in page.changes {
            do { steps[change.key] = try change.state?.step } catch {
                throw Violation(checker: "changes", finding: "\(change.key) is unreadable: \(error)")
            }
        }
        database.withLock { database in
            database.steps = steps
            database.position = page.end
        }
        return TicketModel.keys.map { steps[$0] ?? 0 }
    }
}
