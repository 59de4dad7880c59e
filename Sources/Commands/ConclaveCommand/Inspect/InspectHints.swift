import ConclaveCluster
import ConclaveInspector

/// A report with advice for its reader. That goes to standard error, so that a pipe gets only the data.
protocol HintedReport {
    var hints: String { get }
}

extension ReportPage: HintedReport {
    var hints: String {
        let age = ageSeconds.flatMap { $0 >= 2 ? "(read \(InspectText.time($0)) ago)\n" : nil }
        return (age ?? "") + InspectText.more(next)
    }
}

extension ReportPage<KindReport> {
    /// What needs the operator.
    var problemHints: String {
        let messages =
            rows.contains { $0.setAside > 0 } ? "\nMessages were set aside: conclave inspect set-aside\n" : ""
        return messages + (rows.contains { $0.failingJobs > 0 } ? "\nJobs are failing: conclave inspect jobs\n" : "")
    }
}

extension KeyReport: HintedReport {
    var hints: String {
        guard let jobs, jobs.next != nil else { return inbox.hints }
        return "\n\(jobs.rows.count) of \(jobs.total ?? 0) jobs. For all: conclave inspect jobs KIND KEY\n"
            + inbox.hints
    }
}

extension TreeReport: HintedReport {
    var hints: String {
        guard collapsed > 0 else { return InspectText.more(next) }
        return "\n\(collapsed) actors of Conclave itself are collapsed. To see them, add --library\n"
            + InspectText.more(next)
    }
}
