import Conclave
import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import RaftCore

/// Reports events to the launcher or log. Has its own thread, so a slow reader cannot block consensus (rule P41).
struct NodeReporter: Behavior {
    enum Message: Sendable {
        case tell(NodeEvent)
        case changed(RaftEvent)
        case standing(MemberStanding)
        case network(NetworkEvent)
        case client(ClientEvent)
        case report(ServerReport)
        case problem(NodeProblem)
    }

    let id: NodeID
    private var role = RaftRole.follower
    private var term = Term.zero
    private var leader: NodeID?
    private var reported: NodeEvent?
    private var standing: MemberStanding?
    /// Messages that are logged only once.
    private var told: Set<String> = []
    private var warnings: [ClientProblem.Kind: WarningLimit] = [:]
    private var stallWarnings = WarningLimit()
    private var links: LinkLines

    private let directory: String
    private let write: @Sendable (NodeEvent) -> Void

    private init(id: NodeID, directory: String, write: @escaping @Sendable (NodeEvent) -> Void) {
        self.directory = directory
        self.id = id
        links = LinkLines(of: id)
        self.write = write
    }

    /// Starts a reporter below the root of `system`. `write` may block.
    static func start(
        in system: ActorSystem,
        id: NodeID,
        directory: String,
        write: @escaping @Sendable (NodeEvent) -> Void
    ) throws -> ActorRef<Message> {
        try system.spawn("reporter", options: SpawnOptions(runsOn: .ownThread)) {
            NodeReporter(id: id, directory: directory, write: write)
        }
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .tell(let event): write(event)
        case .report(let report): StandardStreams.writeOutput(report.jsonLine + "\n")
        case .standing(let new): standingChanged(to: new)
        case .client(let event): if let problem = ClientProblem(event) { tell(problem, now: context.now.nanoseconds) }
        // `conclave add` tests the address of a new server with a client's request.
        case .network(.peerConnectionEnded(_, .refused(.badMagic))) where standing == .waiting: break
        case .network(let event):
            let now = Duration.nanoseconds(Int64(clamping: context.now.nanoseconds))
            if let line = links.line(for: event, at: now) { StandardStreams.log(line) }
        case .changed(.roleChanged(let role, let term)):
            self.role = role
            self.term = term
        case .changed(.leaderChanged(let leader, let term)):
            self.leader = leader
            self.term = term
        case .changed(.lossFound(let entries)): write(.quarantined(id: id, entries: entries))
        case .changed(.quarantineOver): write(.repaired(id: id))
        case .changed(.warning(let text)): StandardStreams.log("server \(id.rawValue): \(text)")
        case .changed(.error(let text)): StandardStreams.log("error: server \(id.rawValue): \(text)")
        case .problem(let problem): problem.print(of: id)
        case .changed(.snapshotDamaged(_, let reason)):
            tellOnce(
                "server \(id.rawValue) cannot read its snapshot for another server and takes a new one: \(reason)"
            )
        case .changed(.diskStalled):
            // On a slow disk, every write stalls.
            guard stallWarnings.allows(at: context.now.nanoseconds, every: 60_000_000_000) else { break }
            StandardStreams.log(
                """
                the disk of server \(id.rawValue) has not finished a write for two election timeouts. Until the write \
                finishes, the server leads only if no other one can. Check for a failing or overloaded disk under \
                \(directory). If its syncs always take over 1 s, raise --election-timeout and --request-timeout
                """
            )
        case .changed(.foundersAwaited):
            tellOnce(
                """
                server \(id.rawValue) has no data and waits until all servers in --peers run without data. If the cluster \
                is new, start the others. If it is not, this server has lost its data: 'conclave remove \(id.rawValue)', start it \
                with --join, 'conclave add \(id.rawValue) …'. \(RepairAdvice.joiningService). \
                If most servers have lost their data, see 'conclave recover --help'
                """
            )
        case .changed(.configurationChanged), .changed(.transferAborted): break
        }
    }

    /// Writes at most one event per batch, because one step of an election causes several changes.
    mutating func batchEnded(_ context: borrowing Context<Message>) {
        let event = NodeEvent.role(id: id, role: ServerRole(role), term: term, leader: leader)
        guard event != reported, term > .zero else { return }
        reported = event
        write(event)
    }

    /// A server that starts as a voter is the normal case and is not reported.
    private mutating func standingChanged(to new: MemberStanding) {
        defer { standing = new }
        if standing == nil, new == .voter { return }
        write(.standing(id: id, new))
    }

    /// Logs each kind at most once a minute, because a client can cause any number of these events. But it
    /// logs every eviction, because the operator must be able to tell why a correct client lost its connection.
    private mutating func tell(_ problem: ClientProblem, now: UInt64) {
        let isDue = warnings[problem.kind, default: WarningLimit()].allows(at: now, every: 60_000_000_000)
        guard isDue || problem.kind == .evicted else { return }
        StandardStreams.log("server \(id.rawValue) \(problem.text)")
    }

    private mutating func tellOnce(_ text: String) {
        if told.insert(text).inserted { StandardStreams.log(text) }
    }
}

extension NodeEvent {
    /// Writes the event to standard output as JSON, or to the log as text.
    func print(json: Bool, host: SocketAddress) {
        if json {
            StandardStreams.writeOutput(jsonLine + "\n")
        } else {
            StandardStreams.log(text(host))
        }
    }

    private func text(_ host: SocketAddress) -> String {
        switch self {
        case .ready(let id, let clientPort, let peerPort):
            "server \(id.rawValue) serves clients on \(host.with(port: clientPort)) "
                + "and its peers on \(host.with(port: peerPort))"
        case .role(let id, let role, let term, let leader):
            "server \(id.rawValue) is \(role.rawValue) in term \(term.rawValue)"
                + (leader.map { ", the leader is \($0.rawValue)" } ?? ", no leader is known")
        case .quarantined(let id, let entries):
            "server \(id.rawValue) is in quarantine: entries \(entries.lowerBound.rawValue) to "
                + "\(entries.upperBound.rawValue) may be lost. It does not campaign until the "
                + "leader has sent them again"
        case .repaired(let id):
            "server \(id.rawValue) has repaired its log and left quarantine"
        case .standing(let id, .voter): "server \(id.rawValue) is a voter"
        case .standing(let id, .learner): "server \(id.rawValue) is a learner"
        case .standing(let id, .waiting):
            "server \(id.rawValue) waits to be added: 'conclave add \(id.rawValue) HOST:PORT' with its peer port"
        case .standing(let id, .removed): "server \(id.rawValue) was removed from the cluster and may be stopped"
        }
    }
}

extension ServerRole {
    fileprivate init(_ role: RaftRole) {
        self =
            switch role {
            case .leader: .leader
            case .follower: .follower
            case .preCandidate, .candidate: .candidate
            }
    }
}
