import Conclave

/// The requests of one client, with one session at a time (Raft dissertation §6.3). A pure value.
///
/// A command that may have been applied is retried with the same label, so that it is applied once. A command that was
/// definitely not applied may get a new label, for example after its session has expired.
struct ClientRequests {
    typealias ID = UInt64

    enum Operation: Hashable, Sendable {
        case command([UInt8])
        case query
    }

    struct Attempt: Hashable, Sendable {
        let request: ID
        let number: Int
    }

    enum Step: Hashable, Sendable {
        case register(node: Int)
        case propose(Attempt, SessionCommand, [UInt8], node: Int)
        case read(Attempt, node: Int)
        case fail(ID, Failure)
        /// Call `pauseOver` after this many milliseconds.
        case pause(milliseconds: Int)
    }

    enum Failure: Error, Hashable, Sendable {
        case notDone(NotDone.Reason)
        case notAdmitted(VersionGap)
        case unknown
        case answerLost
    }

    private struct Request {
        let operation: Operation
        var label: SessionCommand?
        /// An attempt went unanswered, so the command may have been applied.
        var mayBeDone = false
        var attempts = 0
        /// Where the last attempt went.
        var node = 0
        /// The last attempt has no result yet.
        var isUnderWay = false
        var reason = NotDone.Reason.noLeader
        /// Set if the last attempt waited for a member's version. Replaces `reason`.
        var gap: VersionGap?
    }

    /// Maximum commands per session, counted from the oldest unanswered one. Servers cache this many responses.
    private let window: UInt64
    private let nodeCount: Int
    private var requests: [ID: Request] = [:]
    /// Requests to send, in arrival order. Some may already have finished.
    private var waiting: [ID] = []
    /// Commands that wait for a session or for room in its window, oldest first. Some may already have finished.
    private var held: ArraySlice<ID> = []
    private var session: SessionID?
    private var isRegistering = false
    private var nextSequence: UInt64 = 1
    /// The session's unanswered commands. Invariant: ascending.
    private var open: [UInt64] = []
    private var node = 0
    private var isPausing = false
    private var backoff = Backoff.clients

    init(nodeCount: Int, window: UInt64 = SessionLimits().window) {
        precondition(nodeCount >= 1 && window >= 1, "a client needs a node and a window")
        self.nodeCount = nodeCount
        self.window = window
    }

    var currentSession: SessionID? { session }

    var count: Int { requests.count }

    /// Ends the requests that have their response, and adds new ones.
    mutating func advance(succeeded: [ID] = [], submitted: [(ID, Operation)] = []) -> [Step] {
        if !succeeded.isEmpty { backoff.reset() }
        for id in succeeded { end(id) }
        for (id, operation) in submitted {
            let old = requests.updateValue(Request(operation: operation), forKey: id)
            precondition(old == nil, "request \(id) twice")
            waiting.append(id)
        }
        return sendWaiting()
    }

    mutating func registered(_ result: Result<SessionID, RaftError>) -> [Step] {
        isRegistering = false
        // Another attempt was faster. A session that this one got will expire.
        guard session == nil else { return [] }
        switch result {
        case .success(let id):
            session = id
            nextSequence = 1
            open = []
            backoff.reset()
            return sendWaiting()
        case .failure: return retryAfterPause(leaving: node)
        }
    }

    /// Sends the next attempt to another node.
    mutating func attemptTimedOut(_ id: ID) -> [Step] {
        guard let request = requests[id] else { return [] }
        guard request.isUnderWay else {
            // The oldest held request also times the attempt to get a session.
            let awaitsSession = isRegistering && held.first { requests[$0] != nil } == id
            return awaitsSession ? registered(.failure(.timeout)) : []
        }
        return failed(Attempt(request: id, number: request.attempts), .timeout)
    }

    mutating func failed(_ attempt: Attempt, _ error: RaftError) -> [Step] {
        let id = attempt.request
        // Ignore the failure of an abandoned attempt. A successful response to such an attempt would still count.
        guard var request = requests[id], request.attempts == attempt.number else { return [] }
        request.isUnderWay = false
        request.gap = nil
        switch error {
        case .notDone(.noLeader): request.reason = .noLeader
        case .notDone(.overloaded): request.reason = .overloaded
        case .notDone(.diskFull): request.reason = .diskFull
        case .notDone(.outOfMemory): request.reason = .outOfMemory
        case .notDone(.answerTooLarge): request.reason = .answerTooLarge
        case .notDone(.tooLarge): return finish(id, request.mayBeDone ? .unknown : .notDone(.tooLarge))
        case .notAdmitted(let gap):
            guard gap.found == nil else { return finish(id, request.mayBeDone ? .unknown : .notAdmitted(gap)) }
            request.gap = gap
            // The command may wait until its timeout, and must not hold the session's window meanwhile.
            if !request.mayBeDone { release(request.label.take()) }
        case .unknown: request.mayBeDone = true
        case .session(.unknownSession):
            if session == request.label?.session { session = nil }
            if request.mayBeDone { return finish(id, .unknown) }
            request.label = nil
            requests[id] = request
            waiting.append(id)
            return sendWaiting()
        case .session(.answerForgotten): return finish(id, .answerLost)
        case .session(.windowExceeded): preconditionFailure("a client went beyond its own window")
        }
        requests[id] = request
        waiting.append(id)
        return retryAfterPause(leaving: request.node)
    }

    mutating func pauseOver() -> [Step] {
        isPausing = false
        return sendWaiting()
    }

    /// Ends a request after a timeout or a cancellation.
    mutating func giveUp(_ id: ID, isCancelled: Bool = false) -> [Step] {
        guard let request = requests[id] else { return [] }
        return finish(id, failure(of: request, isCancelled: isCancelled))
    }

    mutating func stop() -> [Step] {
        let ended = requests.sorted { $0.key < $1.key }
        requests = [:]
        waiting = []
        held = []
        open = []
        return ended.map { .fail($0.key, failure(of: $0.value, isCancelled: true)) }
    }

    private func failure(of request: Request, isCancelled: Bool) -> Failure {
        let isUnknown = request.operation != .query && (request.mayBeDone || request.isUnderWay)
        if !isUnknown, !isCancelled, let gap = request.gap { return .notAdmitted(gap) }
        return isUnknown ? .unknown : .notDone(isCancelled ? .cancelled : request.reason)
    }

    // MARK: Steps

    private mutating func finish(_ id: ID, _ failure: Failure) -> [Step] {
        end(id)
        return [.fail(id, failure)] + sendWaiting()
    }

    private mutating func end(_ id: ID) { release(requests.removeValue(forKey: id)?.label) }

    private mutating func release(_ label: SessionCommand?) {
        guard let label, label.session == session, let index = open.firstIndex(of: label.sequence) else { return }
        open.remove(at: index)
    }

    /// Moves on only once for all attempts that a node has failed. Otherwise they could lead back to that node.
    private mutating func retryAfterPause(leaving failed: Int) -> [Step] {
        if failed == node { node = (node + 1) % nodeCount }
        let pause = backoff.next()
        guard !isPausing else { return [] }
        isPausing = true
        return [.pause(milliseconds: Int(pause / .milliseconds(1)))]
    }

    private mutating func sendWaiting() -> [Step] {
        guard !isPausing else { return [] }
        var steps: [Step] = []
        steps.reserveCapacity(min(waiting.count, Int(window)))
        var ready: [ID] = []
        while let id = held.first {
            if requests[id] != nil {
                guard let label = nextLabel() else { break }
                requests[id]?.label = label
                ready.append(id)
            }
            held.removeFirst()
        }
        for id in ready + waiting {
            guard var request = requests[id] else { continue }
            let attempt = Attempt(request: id, number: request.attempts + 1)
            switch request.operation {
            case .query: steps.append(.read(attempt, node: node))
            case .command(let command):
                guard let label = request.label ?? nextLabel() else {
                    held.append(id)
                    continue
                }
                request.label = label
                steps.append(.propose(attempt, label, command, node: node))
            }
            request.attempts += 1
            request.isUnderWay = true
            request.node = node
            requests[id] = request
        }
        waiting = []
        if !held.isEmpty, session == nil, !isRegistering {
            isRegistering = true
            steps.append(.register(node: node))
        }
        return steps
    }

    /// Nil if there is no session yet or its window is full.
    private mutating func nextLabel() -> SessionCommand? {
        guard let session else { return nil }
        let first = open.first ?? nextSequence
        guard nextSequence - first < window else { return nil }
        let label = SessionCommand(session: session, sequence: nextSequence, firstUnanswered: first)
        open.append(nextSequence)
        nextSequence += 1
        return label
    }
}

extension Backoff {
    /// The pauses of a client between its attempts.
    static let clients = Backoff(minimum: .milliseconds(20), maximum: .milliseconds(100))
}
