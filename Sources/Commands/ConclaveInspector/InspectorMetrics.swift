import ConclaveCluster
import ConclaveText

/// Metrics in the text format of Prometheus, version 0.0.4. None of them needs a snapshot of the actors.
struct InspectorMetrics {
    private(set) var text = ""

    /// - Parameter kinds: empty without a majority.
    init(_ status: StatusReport, kinds: [KindReport]) {
        add("dead_letters_total", "Messages that no actor received.", status.deadLetters)
        add("actor_failures_total", "Handlers and starts that threw.", status.failures)
        add("actor_restarts_total", "Restarts of actors.", status.restarts)
        add("mailbox_overflows_total", "Messages that found a bounded mailbox full.", status.overflows)
        add("late_replies_total", "Replies that came after their ask was over.", status.lateReplies)
        guard let cluster = status.cluster else { return }
        add("cluster_has_majority", "Whether the server reaches a majority.", cluster.hasMajority ? 1 : 0)
        add("cluster_is_leader", "Whether the server leads.", cluster.leader == cluster.id ? 1 : 0)
        add("cluster_servers", "Servers of the cluster.", cluster.servers.count)
        add("cluster_voters", "Servers that vote.", cluster.servers.count(where: \.isVoter))
        add("cluster_active_servers", "Servers that may own names and keys.", cluster.servers.count(where: \.isActive))
        add("cluster_names", "Registered names.", cluster.names)
        add("cluster_snapshot_failed", "Whether the last snapshot has failed.", cluster.snapshotFailure == nil ? 0 : 1)
        add(cluster.sizes)
        let turns = cluster.turns
        let attempts = cluster.jobAttempts
        add("turns_total", "Turns of durable actors on this server.", turns.mapValues(\.total))
        add("turn_failures_total", "Turns that failed on this server.", turns.mapValues(\.failed))
        add("job_attempts_total", "Attempts of jobs on this server.", attempts.mapValues(\.total))
        add("job_attempt_failures_total", "Attempts that failed on this server.", attempts.mapValues(\.failed))
        func byKind(_ kinds: [KindReport], _ value: (KindReport) -> Int) -> [String: Int] {
            Dictionary(kinds.map { ($0.name, value($0)) }, uniquingKeysWith: +)
        }
        let actors = kinds.filter { !$0.isJob }
        let jobs = kinds.filter(\.isJob)
        add("durable_keys", "Keys with state in the whole cluster.", byKind(actors, \.keys))
        add("durable_waiting_messages", "Sends that wait in inboxes.", byKind(actors, \.waiting))
        add("durable_set_aside_messages", "Messages that were set aside.", byKind(actors, \.setAside))
        add("jobs", "Jobs without an outcome in the whole cluster.", byKind(jobs, \.keys))
        add("job_waiting_messages", "Starts, cancellations and outcomes that wait.", byKind(jobs, \.waiting))
        add(
            "job_set_aside_messages",
            "Starts, cancellations and outcomes that were set aside.",
            byKind(jobs, \.setAside)
        )
        add("failing_jobs", "Jobs that are paused, unreadable or keep failing.", byKind(jobs, \.failingJobs))
    }

    /// Keys are no labels: each new largest key would begin a new series.
    private mutating func add(_ sizes: SizesReport) {
        add("state_bytes", "The memory of all state.", sizes.stateBytes)
        add("state_limit_bytes", "The limit of all state.", sizes.stateLimitBytes)
        add("index_bytes", "The memory of this server's indexes.", sizes.indexBytes)
        add("index_limit_bytes", "The limit of this server's indexes.", sizes.indexLimitBytes)
        add("process_bytes", "The resident memory of this process.", sizes.processBytes)
        add("process_limit_bytes", "The memory of the machine or container.", sizes.processLimitBytes)
        let largest = Dictionary(sizes.largestKeys.map { ($0.kind, $0.bytes) }, uniquingKeysWith: max)
        add("durable_largest_key_bytes", "The encoded state of the largest key.", largest)
        add("durable_key_limit_bytes", "The limit of one key's encoded state.", sizes.keyLimitBytes)
        add("limit_warnings", "Limits that data is near, or that an index has exceeded.", sizes.warnings.count)
    }

    private mutating func add(_ name: String, _ help: String, _ value: Int?) {
        guard let value else { return }
        begin(name, help)
        text += "conclave_\(name) \(value)\n"
    }

    private mutating func add(_ name: String, _ help: String, _ values: [String: Int]) {
        guard !values.isEmpty else { return }
        begin(name, help)
        for (kind, value) in values.sorted(by: { $0.key < $1.key }) {
            // After `printable`, only quotes and backslashes are left to escape, as in JSON.
            text += "conclave_\(name){kind=\(kind.printable.jsonQuoted)} \(value)\n"
        }
    }

    private mutating func begin(_ name: String, _ help: String) {
        let type = name.hasSuffix("_total") ? "counter" : "gauge"
        text += "# HELP conclave_\(name) \(help)\n# TYPE conclave_\(name) \(type)\n"
    }
}
