import ConclaveAdmin
import ConclaveCluster
import ConclaveHTTP
import ConclaveLauncher
import ConclaveProgram
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// `conclave inspect count`, and `keys` with a filter or `--all`. One search may take several requests.
struct InspectSearch: Equatable {
    private static let largestPage = 1000

    private let isCount: Bool
    private let wantsAll: Bool
    /// The query without `after` and `limit`.
    private let query: String

    /// Nil for all other uses of `inspect`. The caller has checked the number of words.
    init?(_ arguments: ScannedArguments) throws(UsageError) {
        func refuse(_ message: String) -> UsageError { UsageError(message: message, subcommand: .inspect) }
        let words = arguments.words
        isCount = words.first == "count"
        wantsAll = arguments.has("--all")
        let filter = ["--where", "--idle"].first(where: arguments.has)
        if !isCount, words.first != "keys" {
            if arguments.has("--idle") { throw refuse("--idle is for keys and count") }
            if filter != nil, words.first != "export" { throw refuse("--where is for keys, count and export") }
        }
        if arguments.has("--by"), !isCount { throw refuse("--by is for count") }
        if wantsAll, words.first != "keys" { throw refuse("--all is for keys") }
        if wantsAll, arguments.has("--limit") { throw refuse("pass either --all or --limit") }
        guard isCount || wantsAll || filter != nil, words.first != "export" else { return nil }
        let kind = KindName(words[1], isJob: arguments.has("--job"))
        let conditions: [String]
        let idle = arguments.values["--idle"]
        let field = arguments.values["--by"]
        do {
            conditions = try (arguments.repeatedValues["--where"] ?? []).flatMap { try ConditionList.split($0) }
            _ = try KeyFilter(kind: kind, conditions: conditions, idle: idle)
            if let field { _ = try StatePath(field) }
        } catch {
            throw refuse("\(error)")
        }
        let first = HTTPQuery.text([
            kind.isJob ? "job" : "kind": kind.name, "prefix": words.dropFirst(2).first, "idle": idle, "by": field,
            "order": isCount ? nil : "any",
        ])
        query = ([first] + conditions.map { HTTPQuery.text(["where": $0]) }).joined(separator: "&")
    }

    func target(after: String?, limit: Int?) -> String {
        let page = HTTPQuery.text(["after": after, "limit": limit?.description])
        return "/api/\(isCount ? "count" : "keys")?" + query + (page.isEmpty ? "" : "&" + page)
    }

    /// Returns the output.
    func run(_ options: InspectOptions, _ client: InspectorClient, hints: inout String) throws -> String {
        if isCount {
            var report = CountReport()
            repeat {
                let part = try client.ask(target(after: report.next, limit: nil), for: CountReport.self).value
                do { try report.add(part) } catch { throw CommandFailure(code: .errorReply, message: "\(error)") }
            } while report.next != nil
            return try output(report, Self.text(report), unknownAge: report.unknownAge, options)
        }
        let limit = wantsAll ? .max : options.limit ?? 100
        var report = FoundKeysReport()
        report.next = options.after
        repeat {
            let target = target(after: report.next, limit: min(limit - report.rows.count, Self.largestPage))
            report.add(try client.ask(target, for: FoundKeysReport.self).value)
        } while report.next != nil && report.rows.count < limit
        report.rows.sort { $0.utf8.lexicographicallyPrecedes($1.utf8) }
        let page = ReportPage(rows: report.rows, next: report.next)
        if !options.json { hints += page.hints }
        return try output(report, InspectText.keys(page), unknownAge: report.unknownAge, options)
    }

    static func text(_ report: CountReport) -> String {
        let total = "\(report.keys) \(report.keys == 1 ? "key" : "keys")\n"
        guard !report.rows.isEmpty else { return total }
        return AdminTable(["value", "keys"], report.rows.map { [$0.value, "\($0.keys)"] }).text + "\n" + total
    }

    private func output(
        _ report: some Encodable,
        _ text: @autoclosure () -> String,
        unknownAge: Int,
        _ options: InspectOptions
    ) throws -> String {
        if unknownAge > 0 {
            let reason = "their last turns were before the cluster began to store such times, less than --idle ago"
            StandardStreams.warn("\(unknownAge) matching keys of unknown age are left out: \(reason)")
        }
        guard options.json else { return text() }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return String(decoding: try encoder.encode(report), as: UTF8.self) + "\n"
    }
}
