import Conclave
import ConclaveRaftLog
import RaftCore

/// A request that a server sends to the leader on behalf of its client. It sends queries and commands only if its own
/// log cannot grow.
package enum RemoteRequest: Hashable, Sendable {
    /// A query, encoded by `StateMachine.encode(query:)`.
    case query([UInt8])
    /// A command, as the payload of a log entry with its purpose.
    case command([UInt8])
    /// Asks for the `ReplicationProgress`.
    case progress
}

package enum RemoteAnswer: Hashable, Sendable {
    /// Encoded by `StateMachine.encode(_:)`, or a `ReplicationProgress`.
    case response([UInt8])
    /// The request was certainly not applied.
    case notDone(RaftError.Refusal)
    case unknown
    case session(SessionRefusal)
    case notAdmitted(VersionGap)
}

/// Gives consensus access to the state machine's requests and responses, without their types.
struct RequestCodec: Sendable {
    let machineVersion: UInt32
    let baselineVersion: UInt32
    let freesSpace: @Sendable ([UInt8]) -> Bool
    /// Nil if the query is local, or the state machine cannot encode queries.
    let encodeQuery: @Sendable (Completion) -> [UInt8]?
    /// Decodes a query that another server forwarded and creates its completion. Nil if decoding fails.
    let query: @Sendable ([UInt8], _ answer: @escaping @Sendable (RemoteAnswer) -> Void) -> Completion?
    /// Creates the completion for a command that another server forwarded.
    let command: @Sendable (_ answer: @escaping @Sendable (RemoteAnswer) -> Void) -> Completion
    /// Finishes a query with a response from the leader. Returns false if decoding fails.
    let answerQuery: @Sendable (Completion, [UInt8]) -> Bool
    /// Finishes a command with a response from the leader. Returns false if decoding fails.
    let answerCommand: @Sendable (Completion, [UInt8]) -> Bool

    init<Machine: StateMachine>(_ machine: Machine.Type) {
        machineVersion = Machine.storedVersion
        baselineVersion = Machine.storedBaselineVersion
        freesSpace = { Machine.freesSpace($0) }
        encodeQuery = { completion in
            guard !(completion is ReadBarrier) else { return nil }
            return Machine.encode(query: unsafeDowncast(completion, to: QueryCompletion<Machine>.self).query)
        }
        query = { bytes, answer in
            guard let query = try? Machine.decode(query: bytes) else { return nil }
            return QueryCompletion<Machine>(query) {
                answer(RemoteAnswer($0.map(Machine.encode), ifTooLarge: .notDone(.answerTooLarge)))
            }
        }
        command = { answer in
            CommandCompletion<Machine> {
                answer(RemoteAnswer($0.map(Machine.encode), ifTooLarge: .session(.answerForgotten)))
            }
        }
        answerQuery = { completion, bytes in
            guard let response = try? Machine.decode(response: bytes) else { return false }
            unsafeDowncast(completion, to: QueryCompletion<Machine>.self).succeed(response)
            return true
        }
        answerCommand = { completion, bytes in
            guard let response = try? Machine.decode(response: bytes) else { return false }
            unsafeDowncast(completion, to: CommandCompletion<Machine>.self).succeed(response)
            return true
        }
    }
}

extension RemoteAnswer {
    /// - Parameter excuse: sent instead of a response that does not fit in a message.
    fileprivate init(_ result: Result<[UInt8], RaftError>, ifTooLarge excuse: RemoteAnswer) {
        self =
            switch result {
            case .success(let bytes): bytes.count <= WriteAheadLog.maximumPayloadBytes ? .response(bytes) : excuse
            case .failure(.notDone(let refusal)): .notDone(refusal)
            case .failure(.unknown): .unknown
            case .failure(.session(let refusal)): .session(refusal)
            case .failure(.notAdmitted(let gap)): .notAdmitted(gap)
            }
    }
}

/// Requests that the leader was asked to handle. A pure value.
struct RemoteRequests<Completion> {
    struct Request {
        let id: UInt64
        let completion: Completion
        let isQuery: Bool
        /// When its client stops waiting, in ticks.
        let deadline: UInt64
    }

    /// Invariant: ascending by deadline.
    private var waiting: [Request] = []
    private var lastID: UInt64

    var count: Int { waiting.count }

    /// `process` is random and seeds the request numbers, so a reply from before a restart matches no request.
    init(process: UInt64) { lastID = process }

    /// Returns the number of the request. The answer will have the same number.
    mutating func add(_ completion: Completion, isQuery: Bool, deadline: UInt64) -> UInt64 {
        lastID &+= 1
        let place = waiting.lastIndex { $0.deadline <= deadline }.map { $0 + 1 } ?? 0
        waiting.insert(Request(id: lastID, completion: completion, isQuery: isQuery, deadline: deadline), at: place)
        return lastID
    }

    /// Removes and returns the request with this number. Nil after its deadline.
    mutating func take(_ id: UInt64) -> Request? {
        waiting.firstIndex { $0.id == id }.map { waiting.remove(at: $0) }
    }

    mutating func takeQueries() -> [Request] {
        defer { waiting.removeAll(where: \.isQuery) }
        return waiting.filter(\.isQuery)
    }

    mutating func expire(at now: UInt64) -> [Request] {
        let expired = Array(waiting.prefix { $0.deadline <= now })
        waiting.removeFirst(expired.count)
        return expired
    }
}

// MARK: - Asking and answering

extension Consensus {
    /// The leader to forward requests to while this server's disk is too full to store entries. Otherwise nil.
    private var leaderToAsk: NodeID? { disk.space == .none && core.leader != core.id ? core.leader : nil }

    /// Forwards a query to the leader if this server cannot answer it. Returns false if this server must handle it.
    mutating func passOn(query completion: Completion, deadline: UInt64) -> Bool {
        guard let leader = leaderToAsk, let query = codec.encodeQuery(completion) else { return false }
        let route = QueryClaim.Route(node: core.id, term: core.term)
        if completion.beginForwarding(on: route) {
            passOn(.query(query), query.count, completion, to: leader, deadline: deadline)
        }
        return true
    }

    /// Forwards a command whose result this server could not observe. Returns false to handle it locally.
    mutating func passOn(_ purpose: ProposalPurpose, _ command: [UInt8], version: UInt32, _ completion: Completion)
        -> Bool
    {
        guard let leader = leaderToAsk else { return false }
        switch purpose {
        case .command, .sessionCommand: break
        case .registerSession, .keepSessionAlive, .endSession: return false
        }
        if let gap = gap(toVersion: version) {
            completion.fail(.notAdmitted(gap))
            return true
        }
        let id = ProposalID(process: 0, sequence: 0)
        let payload = ProposalHeader(id: id, purpose: purpose, version: version).payload(command)
        passOn(.command(payload), payload.count, completion, to: leader, deadline: deadline)
        return true
    }

    mutating func reportProgress(to completion: ProgressCompletion) {
        if let progress = ReplicationProgress(core) { return completion.succeed(progress) }
        guard let leader = core.leader, leader != core.id else { return completion.fail(.noLeader) }
        passOn(.progress, 0, completion, to: leader, deadline: deadline)
    }

    private mutating func passOn(
        _ request: RemoteRequest,
        _ sizeBytes: Int,
        _ completion: Completion,
        to leader: NodeID,
        deadline: UInt64
    ) {
        guard sizeBytes <= WriteAheadLog.maximumPayloadBytes else { return completion.fail(.tooLarge) }
        guard !lacksLinkToLeader else { return completion.fail(.noLeader) }
        guard remoteRequests.count < options.remoteRequests else { return completion.fail(.overloaded) }
        let isQuery = if case .command = request { false } else { true }
        let id = remoteRequests.add(completion, isQuery: isQuery, deadline: deadline)
        outbox.send(.request(id, request), to: leader)
    }

    /// Handles a request that another server sends to this one as the leader.
    mutating func serve(_ request: RemoteRequest, id: UInt64, for peer: NodeID) {
        let outbox = outbox
        let answer = { @Sendable (answer: RemoteAnswer) in outbox.send(.answer(id, answer), to: peer) }
        guard core.role == .leader else { return answer(.notDone(.noLeader)) }
        switch request {
        case .query(let bytes):
            guard let completion = codec.query(bytes, answer) else { return answer(.notDone(.noLeader)) }
            read(completion)
        case .command(let payload):
            guard let (header, start) = try? ProposalHeader.decode(payload) else { return answer(.notDone(.noLeader)) }
            propose(header.purpose, Array(payload[start...]), version: header.version, codec.command(answer))
        case .progress: answer(ReplicationProgress(core).map { .response($0.encoded) } ?? .notDone(.noLeader))
        }
    }

    mutating func finish(_ id: UInt64, _ answer: RemoteAnswer) {
        guard let request = remoteRequests.take(id) else { return }
        switch answer {
        case .response(let bytes):
            if let completion = request.completion as? ProgressCompletion {
                guard let progress = ReplicationProgress(decoding: bytes) else { return fail(request) }
                return completion.succeed(progress)
            }
            let isRead =
                request.isQuery
                ? codec.answerQuery(request.completion, bytes) : codec.answerCommand(request.completion, bytes)
            if !isRead { fail(request) }
        case .notDone(let refusal): request.completion.fail(.notDone(refusal))
        case .unknown: fail(request)
        case .session(let refusal): request.completion.fail(.session(refusal))
        case .notAdmitted(let gap): request.completion.fail(.notAdmitted(gap))
        }
    }

    mutating func expireRemoteRequests(at now: UInt64) {
        for request in remoteRequests.expire(at: now) { fail(request) }
    }

    /// The link to the leader has broken, so these queries or their answers may be lost. Their callers repeat them.
    mutating func failForwardedQueries() { for request in remoteRequests.takeQueries() { fail(request) } }

    /// Fails a query as safe to retry, or a command with an unknown outcome.
    private func fail(_ request: RemoteRequests<Completion>.Request) {
        request.completion.fail(request.isQuery ? .noLeader : .timeout)
    }
}
