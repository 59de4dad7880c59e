import ConclaveAdmin
import ConclaveCluster
import ConclaveHTTP
import ConclaveProgram
import ConclaveSystem
import ConclaveText

/// Carries out `conclave inspect export`.
struct ExportRun {
    private typealias Write = ([UInt8]) throws(CommandFailure) -> Void

    private struct Summary {
        var count = 0
        var position: String?
        var warnings: [String] = []
    }

    /// A proxy may pass each request to any of nine inspectors.
    private static let attemptsPerPage = 256

    private let kind: String
    private let options: ExportOptions
    private let client: InspectorClient
    private let isJSON: Bool

    init(_ repair: InspectRepair, _ client: InspectorClient, isJSON: Bool) {
        kind = repair.words[0]
        options = repair.export
        self.client = client
        self.isJSON = isJSON
    }

    /// Returns the output, unless the export itself goes there.
    func run(hints: inout String) throws(CommandFailure) -> String {
        var summary = Summary()
        defer { hints += summary.warnings.map { "warning: \($0)\n" }.joined() }
        guard let path = options.path else {
            guard options.dialect == nil || !FileDescriptor.standardOutput.isTerminal else {
                throw CommandFailure(code: .usage, message: "CSV has raw text. Redirect the output, or pass a file")
            }
            summary = try export(from: nil) { (bytes) throws(CommandFailure) in
                guard StandardStreams.writeOutput(bytes) else {
                    throw CommandFailure(code: .ioError, message: "the export is incomplete")
                }
            }
            return ""
        }
        let start = try startPosition(beside: path)
        try saveFile(at: path) { (write) throws(CommandFailure) in
            summary = try export(from: start, to: write)
        } check: { _ in
        }
        if let positionPath = options.positionPath { try save(summary.position, at: positionPath, after: path) }
        if options.dialect == nil, path.lowercased().hasSuffix(".csv") {
            summary.warnings.append("the file has JSON Lines. For CSV, add --csv")
        }
        if isJSON { return #"{"count":\#(summary.count)}"# + "\n" }
        return "exported \(summary.count) \(start == nil ? "keys" : "changed keys") to \(path.printable)\n"
    }

    // MARK: Positions

    private func startPosition(beside path: String) throws(CommandFailure) -> String? {
        guard let positionPath = options.positionPath else { return nil }
        try requireOwnFile(positionPath, path)
        guard options.begins else {
            let position = try PositionFile.position(at: positionPath, kind: kind, conditions: options.conditions)
            try requireNoData(at: path)
            return position
        }
        try PositionFile.requireReplaceable(positionPath)
        return nil
    }

    /// The position has passed the changes of an earlier file, so no later export has them.
    private func requireNoData(at path: String) throws(CommandFailure) {
        guard let status = try? FileStatus(of: path), status.isRegular, status.sizeBytes > 0 else { return }
        let problem = "\(path.printable) exists, and may have changes that no later export repeats"
        throw CommandFailure(code: .ioError, message: "\(problem). Load and remove it, or choose another name")
    }

    /// The data is on the disk by now. After a crash before this, the next export has these changes again.
    private func save(_ position: String?, at positionPath: String, after path: String) throws(CommandFailure) {
        guard let position else { throw CommandFailure(code: .unavailable, message: "the answer has no position") }
        // Two names of a new file show only now that they are the same.
        try requireOwnFile(positionPath, path)
        let file = PositionFile(kind: kind, conditions: options.conditions, position: position)
        try saveFile(at: positionPath) { (write) throws(CommandFailure) in
            try write(file.bytes)
        } check: { _ in
        }
    }

    private func requireOwnFile(_ positionPath: String, _ path: String) throws(CommandFailure) {
        guard positionPath == path || InputFile(positionPath).isReplaced(by: path) else { return }
        throw CommandFailure(code: .usage, message: "the export and its position need two files")
    }

    // MARK: Pages

    private func export(from position: String?, to write: Write) throws(CommandFailure) -> Summary {
        var summary = Summary()
        var table = options.dialect.map(CSVTable.init)
        var progress = ProgressLine()
        defer { progress.clear() }
        let showsProgress = options.path != nil || !Self.mixes(.standardOutput, with: .standardError)
        var page = try ask(target(from: position, after: nil))
        while true {
            if let part = page.table { try table?.add(part) }
            try write(page.rows.flatMap { Array($0.utf8) + [UInt8(ascii: "\n")] })
            summary.count += page.table?.rows.count ?? page.rows.count
            guard let next = page.next else { break }
            if showsProgress { progress.show(Self.progress(summary.count, of: page.total)) }
            page = try self.page(target(from: position, after: next))
        }
        try table?.write(to: write)
        summary.position = page.position
        summary.warnings += table?.warnings ?? []
        return summary
    }

    /// Whether progress would appear among the lines: on a terminal, or after `2>&1`.
    static func mixes(_ output: FileDescriptor, with errors: FileDescriptor) -> Bool {
        output.isTerminal || (try? output.status())?.identity == (try? errors.status())?.identity
    }

    static func progress(_ count: Int, of total: Int?) -> String {
        if let total { return "exported \(count) of \(total) keys" }
        return count == 0 ? "the server selects the keys" : "exported \(count) keys"
    }

    /// Only the server that has begun an export has its next page, so a request that reaches another is repeated.
    private func page(_ target: String) throws(CommandFailure) -> ExportPage {
        for _ in 1..<Self.attemptsPerPage {
            do { return try ask(target) } catch {
                guard error.inspectorFault == .refused(.otherServer) else { throw error }
            }
        }
        return try ask(target)
    }

    private func ask(_ target: String) throws(CommandFailure) -> ExportPage {
        do { return try client.ask(target, for: ExportPage.self, body: options.begins ? [] : nil).value } catch {
            var error = error
            if error.inspectorFault == .refused(.positionLost) { error.message += " For that, add --begin" }
            throw error
        }
    }

    private func target(from position: String?, after: String?) -> String {
        let query = HTTPQuery.text([
            "kind": kind, "moment": options.begins ? nil : "1", "position": position,
            "table": options.dialect == nil ? nil : "1", "after": after,
        ])
        let conditions = options.conditions.map { "&" + HTTPQuery.text(["where": $0]) }
        return "/api/\(options.begins ? "follow" : "export")?" + query + conditions.joined()
    }
}
