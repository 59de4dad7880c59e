import ConclaveAdmin
import ConclaveCluster
import ConclaveInspector
import ConclaveText

/// An inspector's reports for a terminal. `AdminTable` escapes its cells; other text is escaped here.
enum InspectText {
    static func overview(_ status: StatusReport, _ tree: TreeReport, _ page: ReportPage<KindReport>?) -> String {
        var text = "\(status.system.printable): " + summary(tree)
        text += "\(status.restarts) restarts, \(status.failures) failures, \(status.deadLetters) dead letters\n"
        text += urgent(tree)
        guard let report = status.cluster else { return text }
        text += "\n" + cluster(report)
        if let page, !page.rows.isEmpty { text += "\n" + kinds(page) }
        return text
    }

    // MARK: The cluster

    static func cluster(_ cluster: StatusReport.Cluster) -> String {
        let leader = cluster.leader.map { "server \($0) leads" } ?? "no leader is known"
        var text = "server \(cluster.id) has \(cluster.hasMajority ? "a" : "NO") majority; \(leader)\n"
        if let cause = cluster.snapshotFailure {
            text += "the last snapshot of server \(cluster.id) has failed, so its log grows: \(cause.printable)\n"
        }
        text += cluster.catchUp.map { "server \(cluster.id) is catching up: \($0)\n\n" } ?? "\n"
        let servers = cluster.servers.map { server in
            let role = server.id == cluster.leader ? "leader" : server.isVoter ? "voter" : "learner"
            let state = [server.isActive ? "active" : "NOT active", server.isConnected ? "connected" : "NOT connected"]
            return [
                "\(server.id)", role, state.joined(separator: ", "), "\(server.messagesSent)",
                "\(server.messagesReceived)", link(to: server, in: cluster),
            ]
        }
        text += AdminTable(["server", "role", "state", "sent", "received", "link"], servers).text
        text += refusals(cluster)
        let singletons = cluster.singletons.map { [$0.name, $0.server?.description ?? "none", "\($0.token)"] }
        if !singletons.isEmpty { text += "\n" + AdminTable(["singleton", "server", "token"], singletons).text }
        return text + sizes(cluster.sizes)
    }

    static func kinds(_ page: ReportPage<KindReport>) -> String {
        let rows = page.rows.map { kind in
            let shares = kind.shares.map { "\($0.server): \($0.keys)" }.joined(separator: ", ")
            return [label(kind.name, isJob: kind.isJob)]
                + [kind.keys, kind.waiting, kind.timers, kind.setAside].map(\.description)
                + [kind.isJob ? "\(kind.failingJobs)" : "", shares.isEmpty ? "NO server hosts it" : shares]
        }
        return AdminTable(["kind", "keys", "waiting", "timers", "set aside", "failing", "keys by server"], rows).text
            + indexes(page.rows) + typeFindings(page.rows)
    }

    private static func typeFindings(_ kinds: [KindReport]) -> String {
        let lines = kinds.flatMap { $0.typeFindings ?? [] }.map { finding in
            (finding.isProblem ? "this build does NOT fit the stored data: " : "note: ") + finding.text.printable + "\n"
        }
        return lines.isEmpty ? "" : "\n" + lines.joined()
    }

    private static func indexes(_ kinds: [KindReport]) -> String {
        let rows = kinds.flatMap { kind in
            (kind.indexes ?? []).map { index -> [String] in
                let name = "\(kind.name) by \(index.fields.joined(separator: ", "))"
                return [name.printable, "\(index.entries)", "\(index.bytes)", index.problem?.printable ?? "ready"]
            }
        }
        return rows.isEmpty ? "" : "\n" + AdminTable(["index", "entries", "bytes", "state"], rows).text
    }

    // MARK: Durable actors

    static func keys(_ page: ReportPage<String>) -> String {
        page.rows.map { $0.visibleKey + "\n" }.joined()
    }

    static func key(_ report: KeyReport) -> String {
        let place = report.owner.map { "on server \($0)" } ?? "on no server"
        var text = "\(label(report.kind, isJob: report.isJob).printable) \(report.key.jsonQuoted) \(place)\n"
        text += (report.stateJSON?.printable ?? "no stored state") + "\n"
        if report.stateJSON != nil, !report.isTyped {
            text += "(as stored: this server has no type that reads it as it is)\n"
        }
        text += history(report) + jobTable(of: report)
        guard !report.inbox.rows.isEmpty else { return text }
        let rows = report.inbox.rows.map { item in
            let place = item.place == .setAside ? "set aside" : item.timer.map { "timer \($0)" } ?? "waiting"
            let due = (item.dueInSeconds.map(due) ?? "") + (item.intervalSeconds.map { ", every \(time($0))" } ?? "")
            return ["\(item.id)", place, due, item.failures?.description ?? "", message(item), item.reason ?? ""]
        }
        return text + "\n" + AdminTable(["id", "inbox", "due", "failures", "message", "error"], rows).text
    }

    static func setAside(_ page: ReportPage<MessageReport>) -> String {
        guard !page.rows.isEmpty else { return "no message is set aside\n" }
        let rows = page.rows.map {
            ["\($0.id)", label($0.kind, isJob: $0.isJob), $0.key.visibleKey, message($0), $0.reason ?? ""]
        }
        return AdminTable(["id", "kind", "key", "message", "error"], rows).text
    }

    static func jobs(_ page: ReportPage<JobFailureReport>) -> String {
        guard !page.rows.isEmpty else { return "no job is failing\n" }
        let rows = page.rows.map { job in
            let next = job.runsOn.map { "runs on server \($0)" } ?? job.dueInSeconds.map(due) ?? job.state.rawValue
            let starter = "\(job.starterKind) \(job.starterKey.visibleKey)"
            return [job.kind, job.key, starter, "\(job.attempts)", job.isCancelled ? "cancelled" : next, job.error]
        }
        return AdminTable(["kind", "key", "started by", "attempts", "next", "error"], rows).text
    }

    private static func label(_ kind: String, isJob: Bool) -> String { isJob ? "\(kind) (job)" : kind }

    private static func message(_ item: MessageReport) -> String { item.messageJSON ?? "(\(item.bytes) bytes)" }

    /// Quotes the value for a shell. Only the form `$'…'` turns escapes back into control characters.
    static func more(_ next: String?) -> String {
        guard let next else { return "" }
        let escaped = next.unicodeScalars.map(\.shellEscape).joined()
        return "\nFor the next page, add --after=\(escaped == next ? "" : "$")'\(escaped)'\n"
    }

    static func due(_ seconds: Double) -> String { seconds > 0 ? "in \(time(seconds))" : "now" }

    static func time(_ seconds: Double) -> String {
        let units = [(86_400.0, "d"), (3600, "h"), (60, "min")]
        let (size, unit) = units.first { seconds >= 2 * $0.0 } ?? (1, "s")
        return "\(whole(seconds / size)) \(unit)"
    }

    static func whole(_ number: Double) -> String { Int(exactly: number.rounded())?.description ?? "\(number)" }
}
