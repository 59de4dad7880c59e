import Conclave
import ConclaveCluster
import ConclaveHTTP
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Answers questions about a system and its cluster. It uses no socket, so it also runs in a simulation.
struct InspectedProgram: Sendable {
    /// How long a request waits for a majority. Two such waits fit into the time limit of a connection.
    private static let patience = Duration.seconds(3)
    private static let scanPatience = Duration.seconds(9)

    let allowsChanges: Bool
    private let system: ActorSystem
    private let trees: ActorRef<SharedScan<ActorTree>.Message>
    private let durable: (cluster: ActorCluster, scans: ActorRef<SharedScan<DurableInspection>.Message>)?

    init(cluster: ActorCluster?, allowsChanges: Bool, under context: borrowing Context<Never>) throws {
        let system = context.system
        (self.system, self.allowsChanges) = (system, allowsChanges)
        trees = try context.spawn("actors", options: .permanent) {
            SharedScan<ActorTree> { previous in
                let snapshot = await system.snapshot(
                    patience: .milliseconds(100),
                    maximumActors: ActorTree.maximumActors
                ) {
                    // This task passes the workers' shared queue behind the questions so far. Otherwise the program's
                    // own work would wait there behind all questions, which busy workers take slowly.
                    await Task(executorPreference: system.taskExecutor) {}.value
                }
                return ActorTree(snapshot, at: system.clock.now, after: previous)
            }
        }
        guard let cluster else {
            durable = nil
            return
        }
        let scans = try context.spawn("durable", options: .permanent) {
            SharedScan<DurableInspection> { _ in try await DurableInspection(of: cluster, timeout: Self.patience) }
        }
        durable = (cluster, scans)
    }

    /// Nil if the answer needs other actors.
    func immediateResponse(to question: Question) -> HTTPResponse? {
        switch question {
        case .file(let response): response
        case .readiness: system.shutdownPlan == nil && durable?.cluster.isServing != false ? .ok : .notReady
        case .status: .json(status)
        default: nil
        }
    }

    func response(to question: Question) async -> HTTPResponse {
        do { return try await answer(question) } catch { return HTTPRefusal(error).response }
    }

    private var status: StatusReport { StatusReport(system, durable?.cluster.status, allowsChanges: allowsChanges) }

    private var cluster: ActorCluster {
        get throws {
            guard let durable else { throw HTTPRefusal.noCluster }
            return durable.cluster
        }
    }

    private func scan() async throws -> DurableInspection {
        guard let durable else { throw HTTPRefusal.noCluster }
        return try await durable.scans.ask(timeout: Self.scanPatience) { .get($0) }
    }

    private func answer(_ question: Question) async throws -> HTTPResponse {
        switch question {
        case .file, .readiness, .status: return immediateResponse(to: question) ?? .notReady
        case .metrics:
            let status = status
            let kinds = status.cluster?.hasMajority == true ? try? await scan().kinds : nil
            return HTTPResponse(metrics: InspectorMetrics(status, kinds: kinds ?? []).text)
        case .actors(let selection):
            return .json(try await trees.ask(timeout: Self.scanPatience) { .get($0) }.report(selection))
        case .kinds:
            let kinds = try await scan().kinds
            return .json(ReportPage(rows: kinds, total: kinds.count))
        case .setAside(let id, let limit): return .json(try await scan().setAsideMessages(after: id, limit: limit))
        case .jobs(let key, let limit): return .json(try await scan().failingJobs(after: key, limit: limit))
        case .keys(let kind, let prefix, let after, let limit):
            let keys = try await cluster.durableActors
                .keys(of: kind, prefix: prefix, after: after, limit: limit + 1, timeout: Self.patience)
            return .json(ReportPage(rows: Array(keys.prefix(limit)), next: keys.count > limit ? keys[limit - 1] : nil))
        case .key(let key, let kind, let skipped, let limit):
            return .json(
                try await DurableInspection
                    .key(key, of: kind, in: cluster, skipped: skipped, limit: limit, timeout: Self.patience)
            )
        case .retry(let id), .discard(let id):
            let directory = try cluster.durableActors
            let found = try await directory.setAsideMessages(after: id - 1, limit: 1, timeout: Self.patience)
            guard let message = found.first, message.id == id else {
                throw HTTPRefusal.notFound("Message \(id) is not set aside. It may have been retried or discarded.")
            }
            return try await change {
                if question == .discard(id) { return try await directory.discard(message, timeout: Self.patience) }
                try await directory.retry(message, timeout: Self.patience)
            }
        case .intervene(let intervention, let key, let kind):
            let cluster = try cluster
            return try await change {
                guard try await cluster.intervene(intervention, inJob: key, of: kind, timeout: Self.patience) else {
                    throw HTTPRefusal.notFound("This job does not exist. It may have ended.")
                }
            }
        }
    }

    private func change(_ body: () async throws -> Void) async throws -> HTTPResponse {
        defer { durable?.scans.send(.outdated) }
        do { try await body() } catch let error where HTTPRefusal(error).isTemporary {
            throw HTTPRefusal("504 Gateway Timeout", "The change may or may not have been made. It is safe to repeat.")
        }
        return .json(["done": true])
    }
}

extension HTTPRefusal {
    fileprivate init(_ error: any Error) {
        var text = "\(error)".printable(limitBytes: 1000)
        if case AskError.timeout = error { text = "the program is too busy to answer in time. Try again" }
        let advice = text.prefix(1).uppercased() + text.dropFirst() + "."
        let reason = (error as? ClusterError)?.reason
        let refusal = reason == .invalid ? Self.badRequest : reason == .notFound ? Self.notFound : Self.unavailable
        self = error as? HTTPRefusal ?? refusal(advice)
    }

    fileprivate var isTemporary: Bool { response.status.hasPrefix("503") }
}

extension HTTPResponse {
    fileprivate static func json(_ value: some Encodable) -> HTTPResponse {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(value) else { preconditionFailure("a report has an infinite number") }
        return HTTPResponse(type: "application/json", body: String(decoding: data, as: UTF8.self) + "\n")
    }
}
