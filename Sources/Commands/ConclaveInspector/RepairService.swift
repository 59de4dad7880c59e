import Conclave
import ConclaveCluster
import ConclaveHTTP
import ConclaveText
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Answers a `RepairQuestion`. Each request does a small part of a transfer, so that it ends within its time limit.
final class RepairService: Sendable {
    /// The timeout of each step of a repair.
    private static let requestTimeout = Duration.seconds(4)
    /// The cluster collects as many.
    private static let importLimit = 4

    private struct Import {
        let kind: String
        let replaces: Bool
        let options: RepairQuestion.Options
        let progress: StateImport
    }

    let backups: BackupDownloads
    private let repairs: DurableRepairs
    /// The imports that wait for their next part, the longest idle first.
    /// If an import is missing here, `StateImport.resume` reads its progress from the table.
    private let imports = Mutex<[Import]>([])
    /// Each may hold a body and its decoded values.
    private let running = RequestLimit(4)

    init(_ cluster: ActorCluster) {
        repairs = cluster.durableRepairs
        backups = BackupDownloads(repairs)
    }

    func response(to question: RepairQuestion) async throws -> HTTPResponse {
        do {
            return try await running.run { try await answer(question) }
        } catch let error as ClusterError {
            let advice = String.sentence(error.description)
            let conflict = HTTPRefusal("409 Conflict", advice)
            switch error.reason {
            case .outcomeUnknown: throw HTTPRefusal("504 Gateway Timeout", advice)
            case .positionLost: throw conflict.with(.positionLost)
            case .invalid where error == .malformedPosition: throw HTTPRefusal.badRequest(advice).with(.positionLost)
            case .conflict where error == .exportOfOtherServer: throw conflict.with(.otherServer)
            case .conflict, .incompatible, .limit: throw conflict
            case .requestIDReused: throw HTTPRefusal.badRequest(advice)
            default: throw error
            }
        } catch let error where !(error is HTTPRefusal) {
            guard case .send = question, !(error is CancellationError) else {
                throw question.isChange ? HTTPRefusal("504 Gateway Timeout", "The request was cancelled.") : error
            }
            throw HTTPRefusal("409 Conflict", .sentence("the handler has thrown, and nothing has changed: \(error)"))
        }
    }

    private func answer(_ question: RepairQuestion) async throws -> HTTPResponse {
        let timeout = Self.requestTimeout
        switch question {
        case .value(let key, let kind):
            let value = try await (kind.isJob ? repairs.job : repairs.state)(key, kind.name, timeout)
            return .json(ValueReport(valueJSON: value.json, revision: value.revision))
        case .messages(let key, let kind, let after):
            let (messages, hasMore) = try await repairs.messagePage(key, of: kind, after: after, timeout: timeout)
            return .json(MessagePage(messages: messages, hasMore: hasMore))
        case .export(let request, let after):
            return .json(try await repairs.exportPage(request, after: after, timeout: timeout))
        case .currentStates(let kind, let after):
            return .json(try await repairs.exportPage(of: kind, after: after, timeout: timeout))
        case .backup(let request): return .json(try backups.report(on: request))
        case .backupPart(let id, let offset):
            guard let bytes = await repairs.backupPart(id, at: offset) else { throw HTTPRefusal.backupClosed }
            return .json(BackupPart(base64: Data(bytes).base64EncodedString()))
        case .importPart(let body, let upload, let options): return .json(try await add(body, to: upload, options))
        case .migrate(let body, let kind, let options):
            let migration = try StateMigration(configured(options), of: kind, requestID: options.request, timeout)
            guard !body.isEmpty else { return .json(try await migration.plan()) }
            guard let previous = try? JSONDecoder().decode(MigrationProgress.self, from: Data(body)) else {
                throw HTTPRefusal.badRequest("The body is not an answer of this route. Begin with an empty one.")
            }
            return .json(try await migration.step(after: previous))
        case .send(let body, let key, let kind, let options):
            return try await change(options) {
                try await $0.send(Self.text(body), to: key, of: kind, requestID: options.request, timeout: timeout)
            }
        case .replace(let body, let key, let kind, let revision, let options):
            let value = try revision.map { (json: try Self.text(body), revision: $0) } ?? DurableRepairs.unwrap(body)
            return try await change(options) { repairs in
                let replace = kind.isJob ? repairs.replaceJob : repairs.replaceState
                return try await replace(key, kind.name, value.json, value.revision, options.request, timeout)
            }
        case .delete(let key, let kind, let revision, let options):
            return try await change(options) {
                try await $0.delete(key, of: kind, revision: revision, requestID: options.request, timeout: timeout)
            }
        case .drop(let key, let kind, let last, let options):
            return try await change(options) {
                try await $0.dropMessages(key, of: kind, through: last, requestID: options.request, timeout: timeout)
            }
        case .remove(let kind, let options):
            return try await change(options) {
                try await (kind.isJob ? $0.removeJobKind : $0.removeKind)(kind.name, options.request, timeout)
            }
        }
    }

    private func change(
        _ options: RepairQuestion.Options,
        _ body: (DurableRepairs) async throws -> DurableRepairs.Receipt
    )
        async throws -> HTTPResponse
    {
        .json(RepairReport(try await body(configured(options)), options, nextLine: nil))
    }

    private func configured(_ options: RepairQuestion.Options) -> DurableRepairs {
        var repairs = repairs
        repairs.isDryRun = options.isDryRun
        repairs.requiredPlanID = options.plan
        repairs.isForced = options.isForced
        repairs.acceptsPartialExport = options.isPartial
        return repairs
    }

    private static func text(_ body: [UInt8]) throws(HTTPRefusal) -> String {
        guard let text = String(validating: body, as: UTF8.self) else { throw .badRequest("The body is not UTF-8.") }
        return text
    }

    private func add(_ body: [UInt8], to upload: RepairQuestion.Upload, _ options: RepairQuestion.Options) async throws
        -> RepairReport
    {
        var progress = try takeImport(for: upload, options)
        try await progress.resume(at: upload.firstLine)
        let lines: [TextLine]
        do {
            lines = try TextLines.split(body, TextLimits(lineBytes: RepairQuestion.maximumBodyBytes, lines: 100_000))
        } catch {
            await progress.abandon()
            throw ClusterError(.invalid, "line \(upload.firstLine + error.line - 1): \(error.problem)")
        }
        let receipt = try await progress.add(lines.map { Array($0.bytes) }, isLast: upload.isLast)
        guard !upload.isLast else { return RepairReport(receipt, options, nextLine: nil) }
        let waiting = Import(kind: upload.kind, replaces: upload.replaces, options: options, progress: progress)
        imports.withLock { imports in
            imports.append(waiting)
            if imports.count > Self.importLimit { imports.removeFirst() }
        }
        return RepairReport(receipt, options, nextLine: progress.nextLine)
    }

    private func takeImport(for upload: RepairQuestion.Upload, _ options: RepairQuestion.Options) throws -> StateImport
    {
        let earlier = imports.withLock { imports in
            imports.firstIndex { $0.options.request == options.request && $0.kind == upload.kind }.map {
                imports.remove(at: $0)
            }
        }
        if let earlier, earlier.options == options, earlier.replaces == upload.replaces { return earlier.progress }
        return try StateImport(
            configured(options),
            of: upload.kind,
            replacing: upload.replaces,
            requestID: options.request,
            timeout: Self.requestTimeout
        )
    }
}

extension RepairReport {
    fileprivate init(_ receipt: DurableRepairs.Receipt, _ options: RepairQuestion.Options, nextLine: Int?) {
        self.init(
            done: nextLine == nil && !options.isDryRun,
            wasRepeated: receipt.wasRepeated,
            count: receipt.count,
            droppedFields: receipt.droppedFields,
            answers: receipt.answers.map { Answer(valueJSON: $0.json, error: $0.error) },
            nextLine: nextLine,
            plan: nextLine == nil && !receipt.wasRepeated ? receipt.plan : nil
        )
    }
}

extension String {
    /// An error's text as the body of a response.
    static func sentence(_ text: String) -> String {
        let line = text.printable(limitBytes: 1000)
        return line.prefix(1).uppercased() + line.dropFirst() + "."
    }
}
