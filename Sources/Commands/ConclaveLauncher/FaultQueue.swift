import ConclaveFaultLanguage
import ConclaveStoreNode
import RaftCore

/// The page's open requests for faults. Each fault of a request begins when the one before it is in effect.
struct FaultQueue {
    typealias Answer = @Sendable (_ failure: String?) -> Void

    /// What the launcher knows now.
    struct Facts {
        var servers: [ClusterLauncher.Server]
        var leader: NodeID?
        /// The servers whose threads have all stopped.
        var stopped: Set<NodeID> = []
        var isDisconnecting = false
        var isReplacing = false
        /// Why the last replacement has failed.
        var replacementFailure: String?
    }

    enum Step {
        /// Inject the fault, and call `next` again.
        case inject(PageFault, servers: [NodeID])
        case answer(Answer, failure: String?)
    }

    /// A fact that a request waits for.
    private enum Condition {
        case ended(NodeID, pid: Int32)
        case paused(NodeID)
        case listening(NodeID)
        case disconnected
        case replaced
    }

    private struct Request {
        var faults: ArraySlice<PageFault>
        let waits: Bool
        let deadline: Duration
        let answer: Answer
        /// In the order in which they come true.
        var conditions: [Condition] = []
        var isCancelled = false
    }

    /// Shorter than the limit of a connection.
    private static let timeout = Duration.seconds(8)
    private static let waitTimeout = Duration.seconds(120)
    private static let maximumRequests = 64
    /// Counted apart, because each holds one of the page's connections for long.
    private static let maximumWaits = 8

    private var requests: [Request] = []

    var isEmpty: Bool { requests.isEmpty }

    /// Returns false if too many requests are open. A repair is always accepted, because it cancels them.
    mutating func add(_ request: FaultRequest, at now: Duration, answer: @escaping Answer) -> Bool {
        let limit = request.waits ? Self.maximumWaits : Self.maximumRequests
        let open = requests.count { $0.waits == request.waits }
        guard open < limit || request.faults.first == .fault(.repair) else { return false }
        let deadline = now + (request.waits ? Self.waitTimeout : Self.timeout)
        requests.append(Request(faults: request.faults[...], waits: request.waits, deadline: deadline, answer: answer))
        return true
    }

    /// Nil if all requests have to wait.
    mutating func next(_ facts: Facts, at now: Duration) -> Step? {
        for index in requests.indices {
            let request = requests[index]
            if request.isCancelled { return fail(index, "A repair has cancelled this request") }
            var awaited: String?
            // A later condition may look failed until the earlier ones hold.
            while awaited == nil, let condition = requests[index].conditions.first {
                if let failure = Self.failure(of: condition, facts) { return fail(index, failure) }
                awaited = Self.awaited(for: condition, facts)
                if awaited == nil { requests[index].conditions.removeFirst() }
            }
            if awaited == nil, case .fault(let fault)? = request.faults.first, fault.aimsAtLeader, facts.leader == nil {
                awaited = "a leader with a majority"
            }
            guard let awaited else { return advance(index, facts) }
            if now >= request.deadline { return fail(index, "Timed out while waiting for \(awaited)") }
        }
        return nil
    }

    private mutating func fail(_ index: Int, _ reason: String) -> Step {
        .answer(requests.remove(at: index).answer, failure: "\(reason). The remaining faults were not injected.")
    }

    private mutating func advance(_ index: Int, _ facts: Facts) -> Step {
        guard let next = requests[index].faults.popFirst() else {
            return .answer(requests.remove(at: index).answer, failure: nil)
        }
        guard case .fault(let fault) = next else { return .inject(next, servers: []) }
        let all = facts.servers.map(\.plan.id)
        let servers = fault.servers(among: all, leader: facts.leader)
        let waits = requests[index].waits
        if case .repair = fault {
            for other in requests.indices where other != index {
                if requests[other].waits || !requests[other].faults.isEmpty { requests[other].isCancelled = true }
            }
        }
        if case .replace = fault {
            if waits, facts.isReplacing || all.count < 3 {
                let failure = "A replacement needs at least three servers, and no other replacement in progress."
                return .answer(requests.remove(at: index).answer, failure: failure)
            }
            requests[index].conditions = waits ? [.replaced, .listening(servers[0])] : []
        } else {
            let effects = fault.effects(on: servers, among: all)
            let isLast = requests[index].faults.isEmpty
            requests[index].conditions = effects.flatMap {
                Self.conditions(after: $0, waits: waits, isLast: isLast, facts)
            }
        }
        return .inject(next, servers: servers)
    }

    private static func conditions(after effect: FaultEffect, waits: Bool, isLast: Bool, _ facts: Facts) -> [Condition]
    {
        switch effect {
        case .links: return []
        case .disconnect: return [.disconnected]
        case .timedPause(let id, _): return [.paused(id)]
        case .process(let fault, let id):
            let server = facts.server(id)
            let ended = server.state.pid.map { [Condition.ended(id, pid: $0)] } ?? []
            let listening = waits ? [Condition.listening(id)] : []
            return switch fault {
            case .pause: [.paused(id)]
            case .kill: ended
            case .stop: waits || !isLast ? ended : []
            case .restart: ended + listening
            case .resume, .start: (server.sequel == nil ? [] : ended) + listening
            }
        }
    }

    /// Nil if the condition holds, or if another request has undone the fault.
    private static func awaited(for condition: Condition, _ facts: Facts) -> String? {
        switch condition {
        case .ended(let id, let pid): facts.server(id).state.pid == pid ? "server \(id.word) to end" : nil
        case .paused(let id):
            facts.server(id).isPaused && !facts.stopped.contains(id) ? "server \(id.word) to pause" : nil
        case .disconnected: facts.isDisconnecting ? "the connections to close" : nil
        case .replaced: facts.isReplacing ? "the replacement" : nil
        case .listening(let id):
            switch facts.server(id).state {
            case .running, .killed: nil
            default: "server \(id.word) to start"
            }
        }
    }

    private static func failure(of condition: Condition, _ facts: Facts) -> String? {
        switch condition {
        case .replaced where !facts.isReplacing:
            return facts.replacementFailure.map { "The replacement has failed: \($0)" }
        case .listening(let id):
            guard case .failed(let exit) = facts.server(id).state else { return nil }
            return "Server \(id.word) \(exit.description)"
        default: return nil
        }
    }
}

extension FaultQueue.Facts {
    /// The ids of a launcher's servers count from 1.
    fileprivate func server(_ id: NodeID) -> ClusterLauncher.Server { servers[Int(id.rawValue) - 1] }
}
