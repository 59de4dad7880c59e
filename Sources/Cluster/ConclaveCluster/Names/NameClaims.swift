import ConclaveClusterState

/// The names that this server holds or has asked for. A pure value.
///
/// The operations on one name run one after the other. Each attempt has a new ticket, and the cluster refuses a ticket
/// after a higher one. So an attempt whose outcome is unknown cannot take effect after its successor.
struct NameClaims {
    typealias Request = UInt64

    enum Step: Equatable {
        case propose(ticket: UInt64, ClusterCommand)
        /// The request's actor has the name. It may have had it before, with the same token.
        case grant(Request, ClusterName, token: UInt64)
        /// The request is over. `answer` is `done`, `taken` or `full`.
        case finish(Request, ClusterAnswer)
        /// This server no longer holds the name.
        case forget(ClusterName)
    }

    private enum Change {
        case register(StoredAddress)
        /// Releases the name, whichever actor of this server has it.
        case release
        /// Releases the name if it still has this token.
        case releaseToken(UInt64)
        /// Releases the name if only this request has obtained it.
        case undo(Request)
    }

    private struct Operation {
        var change: Change
        /// Nil if no caller waits.
        var request: Request?
        var attemptCount = 0
    }

    private struct Claim {
        var held: (token: UInt64, onlyRequest: Request?)?
        var operations: [Operation] = []
        /// The ticket of the first operation's current attempt.
        var ticket: UInt64?
    }

    /// The most attempts that are in flight or wait for a retry.
    static let window = 512

    private(set) var epoch: UInt64?
    private var claims: [ClusterName: Claim] = [:]
    private var attempts: [UInt64: ClusterName] = [:]
    private var failedTickets: [UInt64] = []
    /// Names that may have an operation to start. Empty without a lease.
    private var ready: ArraySlice<ClusterName> = []
    private var lastTicket: UInt64 = 0

    var isEmpty: Bool { claims.isEmpty && attempts.isEmpty }

    /// Begins or ends a lease. All names are lost, and waiting requests continue under the next lease.
    mutating func setEpoch(_ epoch: UInt64?) -> [Step] {
        self.epoch = epoch
        attempts = [:]
        failedTickets = []
        claims = claims.compactMapValues { claim in
            let awaited = claim.operations.filter { $0.request != nil }
            return awaited.isEmpty
                ? nil : Claim(operations: awaited.map { Operation(change: $0.change, request: $0.request) })
        }
        ready = epoch == nil ? [] : claims.keys.sorted()[...]
        return startReady()
    }

    mutating func register(_ name: ClusterName, _ address: StoredAddress, _ request: Request) -> [Step] {
        add(Operation(change: .register(address), request: request), to: name)
    }

    mutating func release(_ name: ClusterName, _ request: Request) -> [Step] {
        add(Operation(change: .release, request: request), to: name)
    }

    mutating func actorEnded(_ name: ClusterName, token: UInt64) -> [Step] {
        claims[name]?.held?.token == token ? add(Operation(change: .releaseToken(token)), to: name) : []
    }

    /// The caller has stopped waiting, and believes that the request failed. A registration is undone.
    mutating func abandon(_ request: Request, _ name: ClusterName) -> [Step] {
        guard var claim = claims[name] else { return [] }
        guard let index = claim.operations.firstIndex(where: { $0.request == request }) else {
            return claim.held?.onlyRequest == request ? add(Operation(change: .undo(request)), to: name) : []
        }
        let operation = claim.operations.remove(at: index)
        if operation.attemptCount > 0 {
            if let ticket = claim.ticket.take() { attempts[ticket] = nil }
            // A registration of a name that this server already holds has changed nothing.
            let isHarmless = if case .register = operation.change { claim.held != nil } else { false }
            if !isHarmless { claim.operations.insert(Operation(change: .release), at: 0) }
        }
        store(claim, name)
        return startReady()
    }

    /// Takes the result of an attempt. With nil or `stale`, the attempt waits for `retry`.
    mutating func answered(ticket: UInt64, _ answer: ClusterAnswer?) -> [Step] {
        guard let name = attempts[ticket], var claim = claims[name] else { return [] }
        guard let answer, answer != .stale else {
            failedTickets.append(ticket)
            return []
        }
        attempts[ticket] = nil
        claim.ticket = nil
        let request = claim.operations.removeFirst().request
        var steps: [Step] = []
        if case .bound(let binding) = answer, let request {
            claim.held = (binding.token, claim.held == nil ? request : nil)
            steps.append(.grant(request, name, token: binding.token))
        } else {
            if answer == .done, claim.held.take() != nil { steps.append(.forget(name)) }
            if let request { steps.append(.finish(request, answer)) }
        }
        store(claim, name)
        return steps + startReady()
    }

    /// Whether this is the first attempt of a registration. If it is refused, no earlier one can have taken effect.
    func isFirstRegistration(_ ticket: UInt64) -> Bool {
        guard let first = attempts[ticket].flatMap({ claims[$0]?.operations.first }) else { return false }
        return if case .register = first.change { first.attemptCount == 1 } else { false }
    }

    var needsRetry: Bool { !failedTickets.isEmpty }

    mutating func retry() -> [Step] {
        for ticket in exchange(&failedTickets, with: []) {
            guard let name = attempts.removeValue(forKey: ticket) else { continue }
            claims[name]?.ticket = nil
            ready.append(name)
        }
        return startReady()
    }

    private mutating func add(_ operation: Operation, to name: ClusterName) -> [Step] {
        claims[name, default: Claim()].operations.append(operation)
        if epoch != nil { ready.append(name) }
        return startReady()
    }

    private mutating func store(_ claim: Claim, _ name: ClusterName) {
        claims[name] = claim.held == nil && claim.operations.isEmpty ? nil : claim
        if epoch != nil, !claim.operations.isEmpty { ready.append(name) }
    }

    private mutating func startReady() -> [Step] {
        var steps: [Step] = []
        while let epoch, attempts.count < Self.window, let name = ready.popFirst() {
            guard var claim = claims[name], claim.ticket == nil, let first = claim.operations.first else { continue }
            let ticket = lastTicket + 1
            var command: ClusterCommand? = .release(name, epoch: epoch, ticket: ticket)
            switch first.change {
            case .register(let address): command = .register(name, epoch: epoch, ticket: ticket, address)
            case .release: break
            case .releaseToken(let token): if claim.held?.token != token { command = nil }
            case .undo(let request): if claim.held?.onlyRequest != request { command = nil }
            }
            guard let command else {
                claim.operations.removeFirst()
                store(claim, name)
                continue
            }
            lastTicket = ticket
            claim.ticket = ticket
            claim.operations[0].attemptCount += 1
            attempts[ticket] = name
            claims[name] = claim
            steps.append(.propose(ticket: ticket, command))
        }
        return steps
    }
}
