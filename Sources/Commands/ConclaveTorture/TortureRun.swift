import ConclaveAdmin
import ConclaveFaultLanguage
import ConclaveHarness
import ConclaveKeyValue
import ConclaveLauncher
import ConclaveLinearizability
import ConclaveNet
import ConclaveProgram
import ConclaveRaftLog
import ConclaveStoreNode
import ConclaveSystem
import ConclaveText
import Foundation
import RaftCore

/// Follows a `TorturePlan` on a real cluster. All its methods block, and run on one thread.
final class TortureRun {
    private static let pollSeconds = 0.02
    /// The run ends if servers exit unexpectedly more than this many times.
    private static let maximumExits = 3

    let directory: String
    let proxy: FaultProxy
    let archive: HistoryArchive
    var cluster: ClusterPlan
    /// In the order of their places. A joining server with a new id comes last.
    var members: [TortureServer]
    /// The indices of the members that are yet to be replaced.
    var replacements: [Int] = []
    /// The first is for the current or next replacement, and then moves to the end.
    var styles: [ReplacementStyle] = []
    /// The new server of the first of `replacements`.
    var joining: (server: TortureServer, isVoter: Bool)?
    var wrongClock: (server: TortureServer, seconds: Int)?
    /// The last server that got a flipped bit in its log, unless the cluster has recovered since.
    var damaged: TortureServer?
    /// Why the current fault has not taken place.
    var skipReason: String?
    /// The lines of a written plan that have not taken place, each with its reason.
    var skipped: [String] = []
    /// The lines that were printed while the run lasted.
    private(set) var timeline = ""
    private(set) var findings: [Finding] = []

    private let options: TortureOptions
    let interrupts: Interrupts
    /// Nil until the cluster works.
    private(set) var clients: TortureClients?
    private var leader: (id: NodeID, term: Term)?
    /// The server of each unexpected exit.
    private var exits: [NodeID] = []

    struct Interrupts {
        /// The first interrupt skips the remaining faults.
        let first = StopFlag()
        /// The second interrupt also aborts the final checks.
        let second = StopFlag()
    }

    init(_ options: TortureOptions, directory: String, proxy: FaultProxy, interrupts: Interrupts) throws {
        self.options = options
        self.directory = directory
        self.proxy = proxy
        self.interrupts = interrupts
        archive = try HistoryArchive(path: "\(directory)/history.jsonl")
        members = try (1...options.nodes).map { try TortureServer(number: $0, in: directory) }
        let id = ClusterID(high: .random(in: .min ... .max), low: .random(in: .min ... .max))
        cluster = ClusterPlan(ClusterOptions.defaults, clusterID: id)
        cluster.servers = members.map(\.plan)
        cluster.peerProxy = proxy.address
        // Snapshots are frequent, so that faults hit them too.
        cluster.resources.snapshotEntries = 5000
        guard options.encryption != .off else { return }
        cluster.access.encryption = options.encryption
        try cluster.access.requireLibrary()
        cluster.access.clusterSecretFile = try Self.makeSecret(at: "\(directory)/cluster-secret")
    }

    private static func makeSecret(at path: String) throws(CommandFailure) -> SecretFile {
        let bytes = Data(Data((0..<24).map { _ in UInt8.random(in: .min ... .max) }).base64EncodedString().utf8)
        let file = try ConclaveProgram.attempt(
            "write \(path)",
            FileDescriptor.open(path, [.writeOnly, .createNew], permissions: 0o600)
        )
        defer { file.close() }
        try ConclaveProgram.attempt("write \(path)", file.writeAll(Array(bytes)))
        return SecretFile(path: path, secret: Secret(bytes), isReadableByAll: false)
    }

    var availability: Availability { clients?.availability ?? Availability() }

    /// The members, starting with the leader of the highest term.
    var ranking: [TortureServer] {
        members.filter { $0.id == leader?.id } + members.filter { $0.id != leader?.id }
    }

    /// Fills `findings`. No server is running afterwards.
    /// - Parameter written: replaces the seed's plan.
    func run(seed: UInt64, written: [PlanLine]?) {
        defer { shutDown(members) }
        styles = options.replacementStyles(seed: seed)
        guard attempt({ try awaitHealth() }) else { return }
        let clients = TortureClients(
            count: options.clients,
            servers: members.map(\.address),
            seed: seed,
            archive: archive
        )
        self.clients = clients
        recordEvent("\(members.names) are running" + (currentLeader.map { "; \(member($0).name) leads" } ?? ""))
        let isHealthy = attempt {
            if let written {
                try follow(written, clients)
            } else {
                try follow(TorturePlan(options, seed: seed), clients)
            }
            try wait(until: end, clients)
            let isInterrupted = interrupts.first.isUp
            recordEvent(isInterrupted ? "interrupted; final checks" : "final checks")
            if let finding = Self.shortfall(of: written, skipped: skipped, isInterrupted: isInterrupted) {
                findings.append(finding)
            }
        }
        clients.finish()
        if isHealthy {
            attempt { findings.append(try readAllKeys(at: clients.microseconds + 1)) }
            attempt { findings.append(try compareStates()) }
        }
        findings.insert(archive.judgement.finding, at: 0)
        findings.append(availability.finding(allowedGap: options.allowedGap))
        if let finding = clients.unexpectedReply { findings.append(finding) }
    }

    /// Turns an error into a finding, so that the history is still judged. Returns false after an error.
    @discardableResult
    private func attempt(_ step: () throws -> Void) -> Bool {
        do {
            try step()
            return true
        } catch is ViolationFound {
            return false
        } catch {
            let finding = error as? Finding ?? Finding(.undecided, (error as? CommandFailure)?.message ?? "\(error)")
            if !findings.contains(finding) { findings.append(finding) }
            return false
        }
    }

    /// Ends the run. The archive has the details.
    private struct ViolationFound: Error {}

    /// Just before a new second begins, which would be nearly empty in the plot.
    var end: Duration { .seconds(options.seconds) - .milliseconds(100) }

    /// Starts the servers that are down. Waits until each answers a write and a read, and reports no error.
    func awaitHealth() throws {
        for server in members { try server.start(in: cluster) }
        for server in members {
            try require("\(server.name) to be healthy (see \(server.logFile))") {
                server.errors == [] && server.ask(["INCR", "probes"]) != nil
                    && server.ask(["GET", "probes"]) != nil
            }
        }
        damaged = nil
    }

    // MARK: Watching the servers

    /// Waits for a condition that must come true in a cluster without faults.
    func require(_ what: String, _ condition: () throws -> Bool) throws {
        let timeout = max(options.allowedGap, .seconds(30))
        let start = ContinuousClock.now
        try watch()
        while try !condition() {
            guard ContinuousClock.now - start < timeout else {
                throw Finding(.unavailable, "waited \(timeout.hundredthsText) for \(what)")
            }
            try poll()
        }
    }

    func crash(_ servers: [TortureServer]) {
        for server in servers {
            server.process.kill()
            if let exit = server.process.takeExit() { report(exit, of: server) }
        }
    }

    /// Kills servers that will not start again, and reports the crashes that any kill has hidden.
    func shutDown(_ servers: [TortureServer]) {
        crash(servers)
        for server in servers where !exits.contains(server.id) {
            if let crash = server.loggedCrash { report(crash, of: server) }
        }
    }

    /// Adds a line to the timeline.
    func recordEvent(_ text: String, kind: TortureKind? = nil) {
        guard let time = clients?.now.hundredthsText else { return }
        let line = "\(padded("", to: 9 - time.count))\(time)  \(padded(kind?.rawValue ?? "", to: 12))\(text)\n"
        timeline += line
        StandardStreams.writeOutput(line)
    }

    func poll() throws {
        Thread.sleep(forTimeInterval: Self.pollSeconds)
        try watch()
    }

    /// Handles the servers' events and exits. Throws if the run must end.
    private func watch() throws {
        if interrupts.second.isUp { throw Finding(.undecided, "interrupted before the final checks were done") }
        if let failure = archive.failure { throw failure }
        if archive.judgement.violation != nil { throw ViolationFound() }
        for server in members {
            for event in server.takeEvents() { handle(event, of: server) }
            guard let exit = server.process.takeExit() else { continue }
            report(exit, of: server)
            guard exits.count <= Self.maximumExits, !exit.isPermanent else {
                throw Finding(.undecided, "the run ended early because \(server.name) keeps exiting")
            }
            try server.start(in: cluster)
        }
    }

    private func report(_ exit: ChildExit, of server: TortureServer) {
        exits.append(server.id)
        recordEvent("unexpected: \(server.name) \(exit.description)")
        findings.append(Finding(.serverFailed, "\(server.name) \(exit.description); see \(server.logFile)"))
    }

    private func handle(_ event: NodeEvent, of server: TortureServer) {
        switch event {
        case .role(let id, .leader, let term, _) where leader.map({ $0.term < term }) ?? true:
            leader = (id, term)
            recordEvent("\(server.name) leads term \(term.rawValue)")
        case .quarantined(_, let entries):
            recordEvent("\(server.name) finds entry \(entries.lowerBound.rawValue) damaged")
        case .repaired: recordEvent("\(server.name) has repaired its log")
        default: break
        }
    }
}
