import Conclave

/// What CLIENT LIST reports about a connection.
struct ClientInfo: Sendable {
    let id: UInt64
    let address: String
    let localAddress: String
    let descriptor: Int32
    let connectedAt: Uptime
    var labels = Labels()
    var activity: Activity
    /// Set while the client is blocked in WAIT.
    var waiter: ActorRef<ReplicaWaiter.Message>?

    /// What the client says about itself. Strings that it has not set are empty.
    struct Labels: Sendable {
        var name = ""
        var libraryName = ""
        var libraryVersion = ""
        var isNoEvict = false
        var isNoTouch = false
    }

    /// What may change with any command.
    struct Activity: Sendable {
        var lastCommandAt: Uptime
        var lastCommand: CommandID?
        var commandCount = 0
        var version = RESPVersion.two
        var subscriptions = SubscriptionCounts()
        /// Nil outside a transaction.
        var queuedCount: Int?
        var queuedBytes = 0
        var watchedCount = 0
        var inputBytes = 0
        var readCount = 0
        var receivedBytes = 0
        var sentBytes = 0
    }

    func ageSeconds(at now: Uptime) -> Int { now.microseconds(since: connectedAt) / 1_000_000 }

    /// One line with the fields of Redis, which client libraries expect. Fields for its internal buffers are 0.
    /// - Parameter backlog: the published messages that wait for this client.
    func line(at now: Uptime, backlog: (count: Int, sizeBytes: Int)) -> String {
        let idle = now.microseconds(since: activity.lastCommandAt) / 1_000_000
        let memory = activity.inputBytes + activity.queuedBytes + backlog.sizeBytes
        return """
            id=\(id) addr=\(address) laddr=\(localAddress) fd=\(descriptor) name=\(labels.name) \
            age=\(ageSeconds(at: now)) idle=\(idle) flags=\(flags) db=0 sub=\(activity.subscriptions.channels) \
            psub=\(activity.subscriptions.patterns) ssub=0 multi=\(activity.queuedCount ?? -1) \
            watch=\(activity.watchedCount) qbuf=\(activity.inputBytes) qbuf-free=0 argv-mem=0 \
            multi-mem=\(activity.queuedBytes) rbs=0 rbp=0 obl=0 oll=\(backlog.count) omem=\(backlog.sizeBytes) \
            omem-shared=\(backlog.sizeBytes) omem-unshared=0 tot-mem=\(memory) \
            events=r cmd=\(activity.lastCommand?.word ?? "NULL") user=default redir=-1 \
            resp=\(activity.version.rawValue) lib-name=\(labels.libraryName) lib-ver=\(labels.libraryVersion) \
            io-thread=0 tot-net-in=\(activity.receivedBytes) tot-net-out=\(activity.sentBytes) \
            tot-cmds=\(activity.commandCount) read-events=\(activity.readCount) \
            avg-pipeline-len-sum=\(activity.commandCount) avg-pipeline-len-cnt=\(activity.readCount)

            """
    }

    /// Lines for INFO's section Clients.
    static func infoLines(_ clients: [ClientInfo]) -> [ServerInfo.Line] {
        let blocked = clients.count { $0.waiter != nil }
        let subscribed = clients.count { $0.activity.subscriptions.total > 0 }
        let watching = clients.count { $0.activity.watchedCount > 0 }
        return [
            ("blocked_clients", "\(blocked)"), ("pubsub_clients", "\(subscribed)"), ("watching_clients", "\(watching)"),
        ]
    }

    private var flags: String {
        var flags = ""
        if activity.subscriptions.total > 0 { flags += "P" }
        if activity.queuedCount != nil { flags += "x" }
        if waiter != nil { flags += "b" }
        if labels.isNoEvict { flags += "e" }
        if labels.isNoTouch { flags += "T" }
        return flags.isEmpty ? "N" : flags
    }
}
