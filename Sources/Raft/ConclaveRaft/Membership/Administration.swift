import RaftCore

/// One server's pending operator requests, as a pure value. The leader queues changes that are temporarily blocked, and
/// replies when a change commits. Other servers relay requests to the leader.
struct Administration<Client> {
    enum Requester {
        case client(Client)
        /// A forwarded request, numbered by the forwarding server.
        case server(NodeID, request: UInt64)
    }

    enum Action {
        case answer(Requester, AdminResult)
        case forward(AdminCommand, request: UInt64, to: NodeID)
    }

    private struct Waiting {
        let command: AdminCommand
        let requester: Requester
        let deadline: UInt64
        var rollCall: RollCall?
    }

    private struct Committing {
        let index: LogIndex
        let term: Term
        /// A second configuration entry must follow.
        let isJoint: Bool
        let requester: Requester
        let deadline: UInt64
    }

    /// Maximum pending requests. Further requests are refused.
    static var bound: Int { 64 }

    /// On the leader: changes that are not possible yet, in order.
    private var waiting: [Waiting] = []
    /// On the leader: changes that are in the log.
    private var committing: [Committing] = []
    private var transfer: (target: NodeID, term: Term, requester: Requester, deadline: UInt64)?
    private var forwarded: [UInt64: (client: Client, command: AdminCommand, leader: NodeID, deadline: UInt64)] = [:]
    private var lastRequest: UInt64
    private let memberLimit: Int
    /// The index of the last change that this leader initiated itself. Requests wait until that change commits.
    private var ownChange = LogIndex.zero

    /// `process` is random and seeds the request numbers, so a reply from before a restart matches no request.
    init(process: UInt64, memberLimit: Int = .max) {
        lastRequest = process
        self.memberLimit = memberLimit
    }

    var isIdle: Bool { waiting.isEmpty && committing.isEmpty && forwarded.isEmpty && transfer == nil }

    // MARK: Requests

    mutating func request(
        _ command: AdminCommand,
        by requester: Requester,
        _ core: inout RaftCore,
        deadline: UInt64
    ) -> [Action] {
        guard waiting.count + committing.count + forwarded.count < Self.bound else {
            return [.answer(requester, .failure(.request(.overloaded)))]
        }
        if core.role == .leader {
            waiting.append(Waiting(command: command, requester: requester, deadline: deadline))
            return proceed(&core)
        }
        // Rule P37: a forwarded request is not forwarded again.
        guard case .client(let client) = requester else {
            return [.answer(requester, .failure(.refused(.notLeader)))]
        }
        guard let leader = core.leader else { return [.answer(requester, .failure(.request(.noLeader)))] }
        lastRequest &+= 1
        forwarded[lastRequest] = (client, command, leader, deadline)
        return [.forward(command, request: lastRequest, to: leader)]
    }

    /// Handles the answer to a forwarded request. Only the server that received the request may answer it.
    mutating func answered(_ request: UInt64, by server: NodeID, _ result: AdminResult) -> [Action] {
        guard let known = forwarded[request], known.leader == server else { return [] }
        forwarded[request] = nil
        if case .change = known.command, case .failure(.refused(.unreachable)) = result {
            return [Self.noLiveMajority(for: .client(known.client))]
        }
        return [.answer(.client(known.client), result)]
    }

    private static func noLiveMajority(for requester: Requester) -> Action {
        guard case .client = requester else { return .answer(requester, .failure(.refused(.unreachable))) }
        return .answer(requester, .failure(.refused(.noLiveMajority)))
    }

    // MARK: Progress

    /// Advances pending requests. Call this when entries commit, the leader changes, or time passes.
    mutating func proceed(_ core: inout RaftCore) -> [Action] {
        var actions: [Action] = []
        settle(core, &actions)
        guard core.role == .leader else {
            // A leader that has lost its quorum. A transfer that was already ordered may still succeed.
            if let ended = transfer, ended.term == core.term {
                transfer = nil
                actions.append(.answer(ended.requester, .failure(.request(.timeout))))
            }
            // Waiting requests are not in the log yet, so refusing them is safe.
            for request in waiting { actions.append(.answer(request.requester, .failure(.refused(.notLeader)))) }
            waiting = []
            return actions
        }
        while let next = waiting.first {
            switch begin(next, &core) {
            case .waits: return actions
            case .begun: break
            case .refused(.noLiveMajority): actions.append(Self.noLiveMajority(for: next.requester))
            case .refused(let refusal): actions.append(.answer(next.requester, .failure(.refused(refusal))))
            }
            waiting.removeFirst()
            settle(core, &actions)
        }
        return actions
    }

    private enum Start {
        case waits
        case begun
        case refused(AdminRefusal)
    }

    /// `request` is the first of `waiting`.
    private mutating func begin(_ request: Waiting, _ core: inout RaftCore) -> Start {
        let steps: [ConfigurationStep]
        switch request.command {
        case .transferLeadership(let target): return beginTransfer(to: target, request, &core)
        case .change(let wanted): steps = wanted
        }
        // Validate only against a settled configuration. Until there is one, the core refuses all changes anyway.
        let isSettled = !core.configuration.isJoint && core.configurationIndex <= core.commitIndex
        if isSettled, let refusal = refusal(of: steps, core.configuration) { return .refused(refusal) }
        if let changed = try? core.checkedConfiguration(after: steps) {
            if changed.members.count > memberLimit { return .refused(.tooManyMembers) }
            switch core.call(&waiting[0].rollCall, for: changed) {
            case .majority: break
            case .open: return .waits
            case .noMajority: return .refused(.noLiveMajority)
            }
        }
        switch core.change(steps) {
        case .appended(let index, let term):
            committing.append(
                Committing(
                    index: index,
                    term: term,
                    isJoint: core.configuration.isJoint,
                    requester: request.requester,
                    deadline: request.deadline
                )
            )
            return .begun
        case .notLeader: preconditionFailure("a leader does not lead")
        case .refused(.termNotCommitted), .refused(.notRecorded): return .waits
        case .refused(.changeInProgress) where core.configurationIndex <= ownChange: return .waits
        case .refused(.changeInProgress): return .refused(.changeInProgress)
        case .refused(.transferring): return .refused(.transferring)
        case .refused(.notCaughtUp): return .refused(.notCaughtUp)
        case .refused(.invalid(.ambiguous)): return .refused(.namedTwice)
        case .refused(.invalid(.noVoters)): return .refused(.noVoterLeft)
        case .refused(.invalid): return .refused(.unknownServer)
        }
    }

    private func refusal(of steps: [ConfigurationStep], _ configuration: Configuration) -> AdminRefusal? {
        var addresses: Set<String> = []
        for step in steps {
            switch step {
            case .add(let record):
                if let refusal = refusal(of: record, configuration) { return refusal }
                if !record.peerAddress.isEmpty, !addresses.insert(record.peerAddress).inserted { return .addressTaken }
            case .promote(let id): if configuration.isVoter(id) { return .alreadyVoter }
            case .demote(let id): if configuration.learners.contains(id) { return .alreadyLearner }
            case .remove: break
            case .addLearner, .describe: preconditionFailure("\(step) cannot be requested by an operator")
            }
        }
        return nil
    }

    private func refusal(of record: MemberRecord, _ configuration: Configuration) -> AdminRefusal? {
        if configuration.members.contains(record.id) { return .alreadyMember }
        // Without addresses, servers are found by id.
        if record.peerAddress.isEmpty { return nil }
        return configuration.records.contains { $0.peerAddress == record.peerAddress } ? .addressTaken : nil
    }

    private mutating func beginTransfer(to wanted: NodeID?, _ request: Waiting, _ core: inout RaftCore) -> Start {
        if transfer != nil { return .refused(.transferring) }
        guard let target = wanted ?? core.successor else { return .refused(.noSuccessor) }
        if target == core.id { return .refused(.alreadyLeader) }
        guard core.configuration.members.contains(target) else { return .refused(.unknownServer) }
        switch core.transferLeadership(to: target) {
        case .started:
            transfer = (target, core.term, request.requester, request.deadline)
            return .begun
        case .notLeader: preconditionFailure("a leader does not lead")
        case .notVoter: return .refused(.notVoter)
        case .unreachable: return .refused(.unreachable)
        case .transferring: return .refused(.transferring)
        }
    }

    /// Answers changes that are committed, and changes whose outcome this server can no longer know.
    private mutating func settle(_ core: RaftCore, _ actions: inout [Action]) {
        guard !committing.isEmpty else { return }
        committing.removeAll { change in
            if core.commitIndex >= change.index {
                // A later leader would complete a joint change, but this server tracks the change only while it leads.
                let isUnsettled = core.configuration.isJoint || core.configurationIndex > core.commitIndex
                let isHalfDone = change.isJoint && isUnsettled
                if isHalfDone, core.role == .leader, core.term == change.term { return false }
                // Another leader's entry may be at this index. If the entry was compacted, its term is unknown.
                let isDone = !isHalfDone && core.term(at: change.index) == change.term
                actions.append(.answer(change.requester, isDone ? .success(()) : .failure(.request(.timeout))))
                return true
            }
            guard core.term == change.term else {
                actions.append(.answer(change.requester, .failure(.request(.timeout))))
                return true
            }
            return false
        }
    }

    // MARK: Events

    mutating func transferAborted() -> [Action] {
        guard let ended = transfer.take() else { return [] }
        return [.answer(ended.requester, .failure(.refused(.transferFailed)))]
    }

    mutating func leaderChanged(to leader: NodeID) -> [Action] {
        guard let ended = transfer.take() else { return [] }
        return [.answer(ended.requester, ended.target == leader ? .success(()) : .failure(.refused(.anotherLeads)))]
    }

    /// Fails the requests forwarded to `server` with an unknown outcome. A change of leader does not require this,
    /// because the old leader still replies.
    mutating func linkDown(_ server: NodeID) -> [Action] {
        let lost = forwarded.filter { $0.value.leader == server }.sorted { $0.key < $1.key }
        return lost.map { request, waiting in
            forwarded[request] = nil
            return .answer(.client(waiting.client), .failure(.request(.timeout)))
        }
    }

    mutating func expire(at now: UInt64) -> [Action] {
        var actions: [Action] = []
        waiting.removeAll { request in
            guard request.deadline <= now else { return false }
            let busy = Action.answer(request.requester, .failure(.refused(.changeInProgress)))
            actions.append(request.rollCall == nil ? busy : Self.noLiveMajority(for: request.requester))
            return true
        }
        committing.removeAll { change in
            guard change.deadline <= now else { return false }
            actions.append(.answer(change.requester, .failure(.request(.timeout))))
            return true
        }
        if let ended = transfer, ended.deadline <= now {
            transfer = nil
            actions.append(.answer(ended.requester, .failure(.request(.timeout))))
        }
        for (request, waiting) in forwarded.filter({ $0.value.deadline <= now }).sorted(by: { $0.key < $1.key }) {
            forwarded[request] = nil
            actions.append(.answer(.client(waiting.client), .failure(.request(.timeout))))
        }
        return actions
    }

    // MARK: Housekeeping

    /// Operators' requests go first. The joiner asks again at each heartbeat.
    mutating func demoteFounder(for joiner: MemberRecord, _ core: inout RaftCore) {
        guard waiting.isEmpty, let index = core.demoteFounder(for: joiner) else { return }
        ownChange = index
    }

    /// Proposes the records that connected members reported (`known`). If the log already has them, promotes a
    /// caught-up learner that has `isToBePromoted` set.
    mutating func proposeOwnChange(_ known: [NodeID: MemberRecord], _ core: inout RaftCore) {
        guard core.role == .leader else { return }
        let configuration = core.configuration
        var steps: [ConfigurationStep] = []
        for id in configuration.members {
            guard let said = known[id] else { continue }
            let written = configuration.record(of: id)
            // Rule P28: an incarnation in the log is never replaced.
            if let incarnation = written?.incarnation, incarnation != said.incarnation { continue }
            // Operators' requests go first, but a promotion among them may wait for this record.
            guard waiting.isEmpty || configuration.listing(of: id) == .unrecorded else { continue }
            var record = said
            record.isToBePromoted = written?.isToBePromoted ?? false && !configuration.isVoter(id)
            if record != written { steps.append(.describe(record)) }
        }
        if steps.isEmpty, waiting.isEmpty {
            let ready = configuration.learners.first {
                configuration.record(of: $0)?.isToBePromoted == true
                    && (try? core.checkedConfiguration(after: [.promote($0)])) != nil
            }
            if let ready { steps = [.promote(ready)] }
        }
        guard !steps.isEmpty, case .appended(let index, _) = core.change(steps) else { return }
        ownChange = index
    }
}
