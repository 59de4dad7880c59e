import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Changes and deletes tickets by turns and by repairs, and reads and queries them. Only the new build has the index.
///
/// It uses five tickets. Turns and repairs change and delete them, one step at a time. All servers read them. The new
/// build also counts, sums and finds them by an index, with ranges and in both orders. Any server continues a page. A
/// reader keeps a copy from their changes. It crashes at any page, and continues on any server.
final class TicketLoad: Sendable {
    private enum Method { case turn, correction, oneLineImport }

    /// A handler has only its stored state, and several simulations may run in one process.
    @TaskLocal static var current: TicketLoad?

    private let runState: RunState
    private let callers: Callers
    private let model = Mutex(TicketModel())
    private let repairCount = Mutex(0)

    init(_ runState: RunState, _ callers: Callers) {
        self.runState = runState
        self.callers = callers
    }

    func work(on program: DurableProgram, _ random: inout SimulationRandom) {
        let choice = random.number(1...8)
        if choice <= 4 {
            let method = random.pick([Method.turn, .turn, .turn, .correction, .oneLineImport]) ?? .turn
            callers.call(on: program) { try await self.step(by: method, $0, timeout: $1) }
        } else if choice == 5 || program.build == .old {
            let places = Array(TicketModel.keys.indices.shuffled(using: &random).prefix(random.number(1...7)))
            callers.call(on: program) { try await self.read(places, $0, timeout: $1) }
        } else if choice == 6 {
            let query = TicketQuery.random(&random)
            callers.call(on: program) { try await self.countAndSum(query, $0, timeout: $1) }
        } else {
            let query = TicketQuery.random(&random)
            callers.call(on: program) { try await self.page(query, after: nil, $0, timeout: $1) }
        }
    }

    /// Each server answers, whatever has happened to its index.
    func verify(_ programs: [DurableProgram]) async throws {
        let timeout = Callers.usualTimeout
        for program in programs {
            if program.build == .old { try await read(Array(TicketModel.keys.indices), program, timeout: timeout) }
            try await page(TicketQuery(), after: nil, program, timeout: timeout)
            try await countAndSum(TicketQuery(), program, timeout: timeout)
        }
    }

    /// Whether this step's outcome is unknown. If so, no later step has begun.
    func isOpen(_ step: Int) -> Bool { model.withLock { $0.known < step } }

    /// See `TicketModel.known`.
    var knownStep: Int { model.withLock { $0.known } }

    /// Requires a moment since the step `start` at which the tickets had these steps.
    func observe(copy steps: [Int], of name: String, since start: Int) throws(Violation) {
        do {
            try model.withLock { model throws(Violation) in try model.observe(steps, of: name, since: start) { $0 } }
        } catch {
            throw Violation(checker: "changes", finding: error.finding)
        }
    }

    // MARK: Steps

    private func step(by method: Method, _ program: DurableProgram, timeout: Duration) async throws {
        let step = model.withLock { $0.beginStep() }
        let key = TicketModel.key(of: step)
        let hasState = step > TicketModel.keys.count && !TicketModel.deletes(step - TicketModel.keys.count)
        if method != .turn, hasState {
            try await failing(for: [.invalid, .requestIDReused], program) {
                try await repair(step, by: method, program, timeout: timeout)
            }
        } else {
            switch program.tickets {
            case .old(let tickets): _ = try await tickets.ask(key, timeout: timeout) { .step(step, $0) }
            case .new(let tickets, _): _ = try await tickets.ask(key, timeout: timeout) { .step(step, $0) }
            }
        }
        if runState.isRunning(program.process) { model.withLock { $0.confirm(step) } }
    }

    /// Its revision is from a time when the step's outcome was unknown. So a late repair cannot undo a later step.
    private func repair(_ step: Int, by method: Method, _ program: DurableProgram, timeout: Duration) async throws {
        let repairs = program.cluster.durableRepairs
        let kind = OldTicket.kind
        let key = TicketModel.key(of: step)
        let revision = try await repairs.state(key, of: kind, timeout: timeout).revision
        guard runState.isRunning(program.process), isOpen(step) else { return }
        let id = repairCount.withLock { count in
            count += 1
            return "ticket-repair-\(count)"
        }
        let json = OldTicket(step: step).json
        if TicketModel.deletes(step) {
            try await repairs.delete(key, of: kind, revision: revision, requestID: id, timeout: timeout)
        } else if method == .correction {
            try await repairs.replaceState(
                key,
                of: kind,
                with: json,
                revision: revision,
                requestID: id,
                timeout: timeout
            )
        } else {
            let line = #"{"key":"\#(key)","revision":"\#(revision)","state":\#(json)}"#
            _ = try await repairs.importStates([line], of: kind, replacing: true, requestID: id, timeout: timeout)
        }
    }

    // MARK: Reads and queries

    private func read(_ places: [Int], _ program: DurableProgram, timeout: Duration) async throws {
        let keys = places.map { TicketModel.keys[$0] }
        func steps<Size>(of type: Ticket<Size>.Type) async throws -> [Int] {
            if keys.count == 1 {
                return [try await program.cluster.state(of: type, key: keys[0], timeout: timeout).step]
            }
            return try await program.cluster.state(of: type, keys: keys, timeout: timeout).map(\.step)
        }
        try await check("a read of \(keys)", program, expected: { all in places.map { all[$0] } }) {
            try await program.build == .old ? steps(of: OldTicket.self) : steps(of: NewTicket.self)
        }
    }

    private func countAndSum(_ query: TicketQuery, _ program: DurableProgram, timeout: Duration) async throws {
        guard case .new(_, let index) = program.tickets else { return }
        try await check("the count of \(query)", program, expected: query.count(among:)) {
            try await query.count(in: index, timeout: timeout)
        }
        try await check("the sum of \(query)", program, expected: query.sum(among:)) {
            try await query.sum(in: index, timeout: timeout)
        }
    }

    /// Any server gets the call for the next page.
    private func page(_ query: TicketQuery, after end: TicketQuery.End?, _ program: DurableProgram, timeout: Duration)
        async throws
    {
        guard case .new(_, let index) = program.tickets else { return }
        var next: TicketQuery.End?
        let expected = { query.page(among: $0, after: end?.step) }
        try await check("the page of \(query) after step \(end?.step ?? 0)", program, expected: expected) {
            let page = try await query.page(in: index, after: end?.text, timeout: timeout)
            let steps = page.entries.map(\.state.step)
            if let step = steps.last, let text = page.end { next = TicketQuery.End(step: step, text: text) }
            return TicketQuery.Page(steps: steps, hasMore: page.end != nil)
        }
        guard let next else { return }
        callers.callOnAnyServer { program, timeout in
            // The old build has no index.
            guard program.build == .new else { throw CancellationError() }
            try await self.page(query, after: next, program, timeout: timeout)
        }
    }

    private func check<Answer: Equatable & Sendable>(
        _ name: @autoclosure () -> String,
        _ program: DurableProgram,
        expected: ([Int]) -> Answer,
        _ call: () async throws -> Answer
    ) async throws {
        let start = model.withLock { $0.known }
        let answer = try await failing(for: [.invalid, .incompatible], program, call)
        guard runState.isRunning(program.process) else { throw CancellationError() }
        runState.check { () throws(Violation) in
            try model.withLock { model throws(Violation) in
                try model.observe(answer, of: "\(name()) on \(program.process)", since: start, expected: expected)
            }
        }
    }

    /// Fails the run for errors that no fault explains.
    private func failing<Value>(
        for reasons: [ClusterError.Reason],
        _ program: DurableProgram,
        _ call: () async throws -> Value
    ) async throws -> Value {
        do { return try await call() } catch let error as ClusterError where reasons.contains(error.reason) {
            if runState.isRunning(program.process) { runState.fail("queries", "\(program.process) refuses: \(error)") }
            throw error
        }
    }
}
