import ConclaveAdmin
import ConclaveCluster
import ConclaveHTTP
import ConclaveInspector
import ConclaveLauncher
import ConclaveProgram
import ConclaveSystem
import ConclaveText
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Carries out an `InspectRepair`.
struct RepairRun {
    static let dryRunResult = "a dry run: nothing has changed"

    /// An inspector takes bodies of 4 MiB.
    private static let valueLimits = TextLimits(lineBytes: 4 << 20, fileBytes: 4 << 20)
    private static let importLimits = TextLimits(lineBytes: 3 << 20, fileBytes: 2 << 30)

    private let repair: InspectRepair
    private let client: InspectorClient
    private let isJSON: Bool
    private let requestID: String

    init(_ repair: InspectRepair, _ client: InspectorClient, isJSON: Bool) {
        self.repair = repair
        self.client = client
        self.isJSON = isJSON
        requestID = repair.requestID ?? String(UInt64.random(in: 1 << 60 ... .max), radix: 16)
    }

    /// Returns the output. Data goes to standard output as it is, and `hints` to standard error.
    func run(hints: inout String) throws(CommandFailure) -> String {
        let words = repair.words
        switch repair.subcommand {
        case .get:
            let (value, json) = try client.ask(repair.target("value"), for: ValueReport.self)
            let text = #"{"revision":\#(value.revision.jsonQuoted),"value":\#(value.valueJSON)}"# + "\n"
            StandardStreams.writeOutput(Array((isJSON ? json : text).utf8))
            return ""
        case .send: return try change("send", body: value(words[2])) { _ in "the message is handled" }
        case .replace:
            return try change("replace", body: value(words[2])) { _ in
                repair.isJob ? "the job is replaced, and may run" : "the state is replaced"
            }
        case .delete: return try change("delete") { _ in "the key is deleted" }
        case .messages: return try exportMessages(repair, client, isJSON: isJSON, hints: &hints)
        case .drop:
            let target = repair.target("drop", ["through": repair.through?.description, "request": requestID])
            let answer = try post(target, [])
            for warning in answer.value.plan?.warningLines ?? [] where repair.isDryRun { hints += warning + "\n" }
            return output(answer) { "dropped \($0) messages" }
        case .remove:
            return try change("remove") { "the kind is removed, with \($0) \(repair.isJob ? "jobs" : "keys")" }
        case .export: return try ExportRun(repair, client, isJSON: isJSON).run(hints: &hints)
        case .import: return try importLines(of: InputFile(words[1]), hints: &hints)
        case .migrate: return try runMigration(repair, client, requestID: requestID, isJSON: isJSON)
        case .backup: return try backup(to: words[0])
        case .restore: return try runRestore(repair, isJSON: isJSON)
        }
    }

    // MARK: Changes

    /// The JSON itself, `@FILE`, or `-` for standard input.
    private func value(_ word: String) throws(CommandFailure) -> [UInt8] {
        guard word == "-" || word.utf8.first == UInt8(ascii: "@") else { return Array(word.utf8) }
        let file = InputFile(word == "-" ? word : String(decoding: word.utf8.dropFirst(), as: UTF8.self))
        return try file.parse(Self.valueLimits) { Array($0.map(\.bytes).joined(separator: [UInt8(ascii: "\n")])) }
    }

    private func change(_ path: String, body: [UInt8] = [], _ summary: (Int) -> String) throws(CommandFailure) -> String
    {
        let target = repair.target(path, ["revision": repair.revision, "request": requestID])
        return output(try post(target, body), summary)
    }

    private func post(_ target: String, _ body: [UInt8]) throws(CommandFailure) -> (value: RepairReport, json: String) {
        do { return try client.ask(target, for: RepairReport.self, isChange: !repair.isDryRun, body: body) } catch {
            guard error.code == .unknownOutcome else { throw error }
            let advice = "Repeat the command with --request-id \(requestID.printable). It then acts at most once"
            throw CommandFailure(code: error.code, message: "\(error.message)\n\(advice)")
        }
    }

    private func output(_ answer: (value: RepairReport, json: String), _ summary: (Int) -> String) -> String {
        guard !isJSON else { return answer.json }
        let report = answer.value
        let result = repair.isDryRun ? Self.dryRunResult : summary(report.count)
        var lines = [report.wasRepeated ? "an earlier request with this id has made the change" : result]
        lines += report.answers.map { $0.valueJSON.map { "answer: \($0)" } ?? "no answer: \($0.error ?? "")" }
        if !report.droppedFields.isEmpty, !repair.isDryRun {
            lines.append(
                "these unread fields are gone: "
                    + report.droppedFields.joined(separator: ", ")
            )
        }
        return (lines.map(\.printable) + (report.plan?.stepLines ?? [])).map { $0 + "\n" }.joined()
    }

    // MARK: Transfers

    /// Reads the whole file first, so that an unreadable one takes no memory in the cluster.
    private func importLines(of file: InputFile, hints: inout String) throws(CommandFailure) -> String {
        var parts: [(lines: Int, bytes: [UInt8])] = [(0, [])]
        try file.readLines(Self.importLimits) { line in
            if let last = parts.last,
                last.lines == DurableRepairs.partLines || last.bytes.count >= DurableRepairs.partBytes
            {
                parts.append((0, []))
            }
            parts[parts.count - 1].lines += 1
            parts[parts.count - 1].bytes += line.bytes + [UInt8(ascii: "\n")]
        }
        var progress = ProgressLine()
        defer { progress.clear() }
        var line = 1
        for (index, part) in parts.enumerated() {
            progress.show("sent \(line - 1) lines")
            let more = index < parts.count - 1 ? "1" : nil
            let replace = repair.replaces ? "1" : nil
            let target = repair.target(
                "import",
                ["line": "\(line)", "more": more, "replace": replace, "request": requestID]
            )
            do {
                let answer = try post(target, part.bytes)
                for warning in answer.value.plan?.warningLines ?? [] { hints += warning + "\n" }
                if answer.value.nextLine == nil { return output(answer) { "imported \($0) keys" } }
            } catch {
                guard error.code == .errorReply else { throw error }
                throw CommandFailure(code: .errorReply, message: "\(file.name): \(error.message) Nothing has changed")
            }
            line += part.lines
        }
        throw CommandFailure(code: .unknownOutcome, message: "the inspector expects more lines than the file has")
    }

    private func backup(to path: String) throws(CommandFailure) -> String {
        do throws(CommandFailure) { return try backup(to: path, request: requestID, isHeld: true) } catch {
            // A proxy may limit the time of a request, and so end the held connection.
            guard error.inspectorFault == .refused(.backupClosed) else { throw error }
            return try backup(to: path, request: requestID + "-2", isHeld: false)
        }
    }

    /// - Parameter isHeld: whether to hold a connection with which the download ends.
    private func backup(to path: String, request: String, isHeld: Bool) throws(CommandFailure) -> String {
        var size = 0
        // Without a held connection, the server cannot see that this client has left.
        let open = Mutex<(id: Int, bytes: Int)?>(nil)
        let abandon: @Sendable () -> Void = { [client] in
            guard let backup = open.withLock({ $0.take() }) else { return }
            var hasty = client
            hasty.timeoutSeconds = 1
            _ = try? hasty.ask("/api/backup-part?id=\(backup.id)&offset=\(backup.bytes)", for: BackupPart.self)
        }
        defer { abandon() }
        try saveFile(at: path) { (write) throws(CommandFailure) in
            var progress = ProgressLine()
            defer { progress.clear() }
            let held = try isHeld ? client.open("/api/backup-hold?request=\(request)", body: []) : nil
            defer { held?.close() }
            let backup = try awaitSnapshot(request, &progress)
            open.withLock { $0 = backup }
            while size < backup.bytes {
                progress.show("saved \(size >> 20) of \(backup.bytes >> 20) MB")
                let part = try client.ask("/api/backup-part?id=\(backup.id)&offset=\(size)", for: BackupPart.self).value
                guard let bytes = Data(base64Encoded: part.base64), !bytes.isEmpty else {
                    throw CommandFailure(code: .unavailable, message: "the answer is not a part of a backup")
                }
                try write(Array(bytes))
                size += bytes.count
            }
            open.withLock { $0 = nil }
        } check: { (partial) throws(CommandFailure) in
            _ = try checkBackup(partial, replacing: path, isForced: repair.isForced)
        } onSignal: {
            abandon()
        }
        guard path != "-" else { return "" }
        return isJSON ? #"{"bytes":\#(size)}"# + "\n" : "saved \(size) bytes to \(path.printable)\n"
    }

    private func awaitSnapshot(_ request: String, _ progress: inout ProgressLine) throws(CommandFailure) -> (
        id: Int, bytes: Int
    ) {
        let deadline = ContinuousClock.now + .seconds(600)
        while .now < deadline {
            let report = try client.ask("/api/backup?request=\(request)", for: BackupReport.self, body: []).value
            if let id = report.id, let bytes = report.bytes { return (id, bytes) }
            progress.show("the server writes a snapshot")
            SystemThread.sleep(for: .milliseconds(50))
        }
        throw CommandFailure(code: .unavailable, message: "the server has written no snapshot within ten minutes")
    }
}
