import ConclaveAdmin
import ConclaveCluster
import ConclaveText

// What `show` prints besides the state and the inbox.
extension InspectText {
    /// The lines about the last turn and the last error, or about a job's starter.
    static func history(_ report: KeyReport) -> String {
        var lines = [String]()
        if let job = report.job {
            let starter = "\(job.starterKind.printable) \(job.starterKey.jsonQuoted)"
            lines.append("started by \(starter)" + (job.started.map { ", " + moment($0) } ?? ""))
        }
        if let turn = report.lastTurn { lines.append("last turn: " + moment(turn)) }
        if let bound = report.lastTurnBefore { lines.append("last turn: before the upgrade, " + moment(bound)) }
        if let error = report.lastError {
            lines.append("last error\(error.at.map { ", " + moment($0) } ?? ""): \(error.text.printable)")
        }
        return lines.map { $0 + "\n" }.joined()
    }

    /// The table of an actor's jobs, or of the job that the report is about.
    static func jobTable(of report: KeyReport) -> String {
        let rows = report.job.map { [$0] } ?? report.jobs?.rows ?? []
        return rows.isEmpty ? "" : "\n" + table(rows)
    }

    static func pendingJobs(_ page: ReportPage<PendingJobReport>) -> String {
        page.rows.isEmpty ? "this key waits for no job\n" : table(page.rows)
    }

    private static func table(_ jobs: [PendingJobReport]) -> String {
        let rows = jobs.map { job in
            let state = job.dueInSeconds.map { "retries " + due($0) } ?? job.state.rawValue
            let server = job.runsOn?.description ?? job.lastServer.map { "last on \($0)" } ?? ""
            return [
                job.kind, job.key, state + (job.isCancelled ? ", cancelled" : ""), "\(job.attempts)", server,
                job.progressJSON ?? "", job.error ?? "",
            ]
        }
        return AdminTable(["job", "key", "state", "attempts", "server", "progress", "error"], rows).text
    }

    private static func moment(_ past: MomentReport) -> String {
        "\(time(past.secondsAgo)) ago (\(past.date.printable))"
    }
}
