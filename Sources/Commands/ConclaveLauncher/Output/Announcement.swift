import ConclaveProgram
import ConclaveStoreNode
import ConclaveText
import RaftCore

/// An event of the cluster, printed as a JSON line or as a sentence.
enum Announcement: Equatable {
    case nodeStarted(id: NodeID, pid: Int32, clientPort: UInt16, peerPort: UInt16)
    case nodeReady(id: NodeID)
    /// `restartIn` is nil if the server is not restarted.
    case nodeExited(id: NodeID, pid: Int32, status: ChildExit, restartIn: Duration?)
    /// A server became leader in a higher term than any earlier leader.
    case leader(id: NodeID, term: Term)
    /// A server became follower or candidate. Not printed as JSON.
    case roleChanged(id: NodeID, role: ServerRole, term: Term)
    /// A server found its log damaged when it started. It does not campaign until its log is repaired.
    case nodeQuarantined(id: NodeID, entries: ClosedRange<LogIndex>)
    case nodeRepaired(id: NodeID)
    case nodePaused(id: NodeID)
    case nodeResumed(id: NodeID)
    case page(url: String)
    /// For the first time, all servers listen and there is a leader.
    case clusterReady
    case stopping
    case stopped
    case error(String)
    /// Something works, but perhaps not as expected.
    case notice(String)

    /// Nil if the event has no JSON form.
    var jsonLine: String? {
        var line = JSONLine()
        switch self {
        case .nodeStarted(let id, let pid, let clientPort, let peerPort):
            line.begin("node-started", of: id)
            line.add("pid", pid)
            line.addPorts(client: clientPort, peer: peerPort)
        case .nodeReady(let id):
            line.begin("node-ready", of: id)
        case .nodeExited(let id, let pid, let status, let restartIn):
            line.begin("node-exited", of: id)
            line.add("pid", pid)
            switch status {
            case .code(let code): line.add("status", code)
            case .signal(let signal): line.add("signal", signal)
            }
            if let restartIn { line.add("restartInSeconds", seconds: restartIn) }
        case .leader(let id, let term):
            line.begin("leader", of: id)
            line.add("term", term.rawValue)
        case .roleChanged:
            return nil
        case .nodeQuarantined(let id, let entries):
            line.begin("node-quarantined", of: id)
            line.addEntries(entries)
        case .nodeRepaired(let id):
            line.begin("node-repaired", of: id)
        case .nodePaused(let id): line.begin("node-paused", of: id)
        case .nodeResumed(let id): line.begin("node-resumed", of: id)
        case .page(let url):
            line.add("event", "page")
            line.add("url", url)
        case .clusterReady: line.add("event", "cluster-ready")
        case .stopping: line.add("event", "stopping")
        case .stopped: line.add("event", "stopped")
        case .notice(let message):
            line.add("event", "notice")
            line.add("message", message)
        case .error(let message):
            line.add("event", "error")
            line.add("message", message)
        }
        return line.text
    }

    var sentence: String {
        switch self {
        case .nodeStarted(let id, let pid, let clientPort, let peerPort):
            return "server \(id.rawValue) started: pid \(pid), client port \(clientPort), peer port \(peerPort)"
        case .nodeReady(let id):
            return "server \(id.rawValue) listens"
        case .nodeExited(let id, _, let status, let restartIn):
            let next = restartIn.map { ": restarting in \($0.secondsText) s" } ?? ""
            return "server \(id.rawValue) \(status.description)\(next)"
        case .leader(let id, let term):
            return "server \(id.rawValue) is the leader (term \(term.rawValue))"
        case .roleChanged(let id, let role, let term):
            return "server \(id.rawValue) is a \(role.rawValue) (term \(term.rawValue))"
        case .nodeQuarantined(let id, let entries):
            return "server \(id.rawValue) has a damaged log: entries \(entries.lowerBound.rawValue) to "
                + "\(entries.upperBound.rawValue) may be lost. It does not campaign until the other servers have repaired it"
        case .nodeRepaired(let id): return "server \(id.rawValue) is repaired"
        case .nodePaused(let id): return "server \(id.rawValue) is paused"
        case .nodeResumed(let id): return "server \(id.rawValue) resumes"
        case .page(let url): return "watch the cluster at \(url)"
        case .clusterReady: return "the cluster is ready"
        case .stopping: return "stopping all servers"
        case .stopped: return "all servers are stopped"
        case .error(let message): return "error: \(message)"
        case .notice(let message): return message
        }
    }

    /// Whether a terminal prints this event above the table. The table itself shows the other events.
    var isShownAboveTable: Bool {
        switch self {
        case .nodeExited, .nodeQuarantined, .nodeRepaired, .clusterReady, .stopping, .stopped, .error, .notice: true
        case .nodePaused, .nodeResumed, .page: true
        case .nodeStarted, .nodeReady, .leader, .roleChanged: false
        }
    }
}
