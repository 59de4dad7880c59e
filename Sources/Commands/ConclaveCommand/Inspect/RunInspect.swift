import ConclaveCluster
import ConclaveInspector
import ConclaveProgram
import ConclaveText

/// Returns the output of `conclave inspect`, and adds the text for standard error to `hints`.
func runInspect(_ options: InspectOptions, hints: inout String) async throws -> String {
    let client = InspectorClient(address: options.address, password: options.password, prefix: options.prefix)
    func show<Report: Decodable>(_ text: (Report) throws -> String) throws -> String {
        let (report, json) = try client.ask(options.target, for: Report.self)
        if !options.json { hints += (report as? any HintedReport)?.hints ?? "" }
        return options.json ? json : try text(report)
    }
    func change(_ text: String) throws -> String { try runIntervention(options, client, summary: text) }
    /// Rates and stuck handlers follow from two scans.
    func prepareRates() async throws {
        let tree = try client.ask("/api/actors?depth=1&limit=1", for: TreeReport.self).value
        if !tree.hasRates { try await Task.sleep(for: .seconds(min(max(tree.refreshSeconds, 0), 30))) }
    }
    switch options.action {
    case .overview:
        try await prepareRates()
        let status = try client.ask(options.target, for: StatusReport.self)
        let tree = try client.ask("/api/actors?depth=1&limit=1", for: TreeReport.self)
        let isReadable = status.value.cluster?.hasMajority == true
        let kinds = isReadable ? try client.ask("/api/kinds", for: ReportPage<KindReport>.self) : nil
        guard options.json else {
            hints += status.value.notice.map { $0.printable + "\n" } ?? ""
            hints += kinds.map { $0.value.hints + $0.value.problemHints } ?? ""
            return try status.value.checked(InspectText.overview(status.value, tree.value, kinds?.value))
        }
        let parts = [status.json, tree.json, kinds?.json ?? "null"].map { $0.filter { $0 != "\n" } }
        let json = #"{"status":\#(parts[0]),"actors":\#(parts[1]),"kinds":\#(parts[2])}"#
        return try status.value.checked(json + "\n")
    case .actors:
        try await prepareRates()
        return try show(InspectText.actors)
    case .history: return try show(InspectText.activity)
    case .cluster:
        let (status, json) = try client.ask(options.target, for: StatusReport.self)
        guard let cluster = status.cluster else {
            // The JSON also has the counts of the system.
            if options.json { return json }
            let message = "this inspector has no cluster. Pass one to Inspector.start"
            throw CommandFailure(code: .errorReply, message: message)
        }
        return try status.checked(options.json ? json : InspectText.cluster(cluster))
    case .kinds: return try show(InspectText.kinds)
    case .keys, .count: return try options.search?.run(options, client, hints: &hints) ?? show(InspectText.keys)
    case .jobsOfKey: return try show(InspectText.pendingJobs)
    case .show: return try show(InspectText.key)
    case .setAside: return try show(InspectText.setAside)
    case .jobs: return try show(InspectText.jobs)
    case .repair(let repair): return try RepairRun(repair, client, isJSON: options.json).run(hints: &hints)
    case .retry(let id): return try change("message \(id) is back in its inbox")
    case .discard(let id): return try change("message \(id) is discarded")
    case .retryJob: return try change("the job's pause has ended, unless it waits for a failed server")
    case .cancelJob: return try change("the job is cancelled; an attempt that runs may still succeed")
    }
}
