import Conclave
import ConclaveCluster
import ConclaveHTTP

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Answers questions about a system and its cluster. It uses no socket, so it also runs in a simulation.
struct InspectedProgram: Sendable {
    /// How long a request waits for a majority. Two such waits fit into the time limit of a connection.
    private static let requestTimeout = Duration.seconds(3)
    private static let scanTimeout = Duration.seconds(9)
    static let noPasswordText =
        "This inspector has no password, so it hides keys, states, messages, names of actors and errors, and changes "
        + "nothing. Pass 'password' to 'Inspector.start', and send it with each request."
    /// Replaces a text that may have a key or a value.
    static let hiddenText = "Only an inspector with a password shows the details"

    let allowsChanges: Bool
    /// False without a password. The answers that need none then leave out all that may be a key or a value.
    private let showsData: Bool
    private let system: ActorSystem
    private let trees: ActorRef<SharedScan<ActorTree>.Message>
    private let durable: Durable?
    /// Leaves connections for probes.
    private let waiting = RequestLimit(HTTPConnection.maximumConnections - HTTPConnection.maximumStrangers)
    /// Each listing reads all keys of a kind.
    private let listings = RequestLimit(4)
    /// Each search reads all actors of a scan.
    private let searches = RequestLimit(4)

    private struct Durable {
        let cluster: ActorCluster
        let scans: ActorRef<SharedScan<DurableInspection>.Message>
        let readable: ActorRef<ReadableJSON.Message>
        let repairs: RepairService
    }

    init(
        cluster: ActorCluster?,
        allowsChanges: Bool,
        showsData: Bool = true,
        isSimulated: Bool = false,
        under context: borrowing Context<Never>
    ) throws {
        let system = context.system
        self.system = system
        self.allowsChanges = allowsChanges
        self.showsData = showsData
        system.recorder.start()
        trees = try context.spawn("actors", options: .inspector) {
            SharedScan<ActorTree> { previous in
                var census = await system.census(timeout: .milliseconds(100), maximumActors: ActorTree.maximumActors) {
                    // This task passes the workers' shared queue behind the questions so far. Otherwise the program's
                    // own work would wait there behind all questions, which busy workers take slowly.
                    await Task(executorPreference: system.taskExecutor) {}.value
                }
                if !showsData { census.hideNames(andErrors: Self.hiddenText) }
                return ActorTree(&census, at: system.clock.now, after: previous)
            }
        }
        guard let cluster else {
            durable = nil
            return
        }
        let scans = try context.spawn("durable", options: .inspector) {
            SharedScan<DurableInspection> { _ in try await DurableInspection(of: cluster, timeout: Self.requestTimeout)
            }
        }
        let readable = try context.spawn("values", options: .inspector) {
            ReadableJSON(cluster, isSimulated: isSimulated)
        }
        durable = Durable(cluster: cluster, scans: scans, readable: readable, repairs: RepairService(cluster))
    }

    /// Nil if the answer needs other actors.
    func immediateResponse(to question: Question) -> HTTPResponse? {
        switch question {
        case .file(let response): response
        case .liveness: system.serverFailure == nil ? .ok : .notReady
        case .readiness: system.shutdownPlan == nil && durable?.cluster.isServing != false ? .ok : .notReady
        case .status: .json(status)
        default: nil
        }
    }

    func response(to question: Question) async -> HTTPResponse {
        do { return try await waiting.run { try await answer(question) } } catch { return HTTPRefusal(error).response }
    }

    func holdBackup(_ request: String) throws(HTTPRefusal) -> HTTPConnection.Answer {
        guard let durable else { throw .noCluster }
        return try durable.repairs.backups.hold(request)
    }

    private var status: StatusReport {
        StatusReport(system, durable?.cluster.status, allowsChanges: allowsChanges, showsData: showsData)
    }

    private var cluster: ActorCluster {
        get throws {
            guard let durable else { throw HTTPRefusal.noCluster }
            return durable.cluster
        }
    }

    private var readable: ActorRef<ReadableJSON.Message> {
        get throws {
            guard let durable else { throw HTTPRefusal.noCluster }
            return durable.readable
        }
    }

    private func scan() async throws -> DurableInspection {
        guard let durable else { throw HTTPRefusal.noCluster }
        // A shared result may be older than the loss of the majority.
        guard durable.cluster.status.hasMajority else { throw ClusterError.noMajority }
        return try await durable.scans.ask(timeout: Self.scanTimeout) { .get($0) }
    }

    private func answer(_ question: Question) async throws -> HTTPResponse {
        switch question {
        case .file, .liveness, .readiness, .status, .holdBackup: return immediateResponse(to: question) ?? .notReady
        case .metrics:
            let status = status
            let kinds = status.cluster?.hasMajority == true ? try? await scan().kinds : nil
            return HTTPResponse(metrics: InspectorMetrics(status, kinds: kinds ?? []).text)
        case .actors(let selection):
            let tree: ActorTree = try await trees.ask(timeout: Self.scanTimeout) { .get($0) }
            guard selection.order != nil else { return .json(try tree.report(selection)) }
            return .json(try await searches.run { try tree.report(selection) })
        case .history: return .json(HistoryReport(of: system))
        case .kinds:
            let scan = try await scan()
            let kinds = showsData ? scan.kinds : scan.kinds.map { $0.hidingData(Self.hiddenText) }
            return .json(ReportPage(rows: kinds, total: kinds.count, ageSeconds: scan.ageSeconds))
        case .setAside(let id, let limit):
            return .json(try await scan().setAsideMessages(after: id, limit: limit, readable: readable))
        case .jobs(let key, let limit): return .json(try await scan().failingJobs(after: key, limit: limit))
        case .keys(let kind, let prefix, let after, let limit):
            let keys = try await listings.run {
                try await cluster.durableActors
                    .keys(
                        of: kind.stored(),
                        prefix: prefix,
                        after: after,
                        limit: limit + 1,
                        timeout: Self.requestTimeout
                    )
            }
            return .json(ReportPage(rows: Array(keys.prefix(limit)), next: keys.count > limit ? keys[limit - 1] : nil))
        case .search(let search):
            return .json(
                try await search.report(from: cluster.durableActors, scans: listings, timeout: Self.requestTimeout)
            )
        case .key(let key, let kind, let cursor, let limit):
            return .json(
                try await DurableInspection
                    .key(
                        key,
                        of: kind,
                        in: cluster,
                        after: cursor,
                        limit: limit,
                        readable: readable,
                        timeout: Self.requestTimeout
                    )
            )
        case .repair(let repair):
            guard let durable else { throw HTTPRefusal.noCluster }
            defer { if repair.isChange { durable.scans.send(.outdated) } }
            return try await durable.repairs.response(to: repair)
        case .intervene(let intervention):
            defer { durable?.scans.send(.outdated) }
            return .json(try await intervention.report(from: cluster, timeout: Self.requestTimeout))
        }
    }
}

extension HTTPRefusal {
    init(_ error: any Error) {
        var text = "\(error)"
        if case AskError.timeout = error { text = "the program is too busy to answer in time. Try again" }
        let advice = String.sentence(text)
        let reason = (error as? ClusterError)?.reason
        let refusal = reason == .invalid ? Self.badRequest : reason == .notFound ? Self.notFound : Self.unavailable
        self = error as? HTTPRefusal ?? refusal(advice)
    }
}

extension HTTPResponse {
    static func json(_ value: some Encodable) -> HTTPResponse {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(value) else { preconditionFailure("a report has an infinite number") }
        return HTTPResponse(type: "application/json", body: String(decoding: data, as: UTF8.self) + "\n")
    }
}
