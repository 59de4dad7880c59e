import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Changes, reads and queries tickets. Only the new build has the index.
final class TicketLoad: Sendable {
    private let runState: RunState
    private let callers: Callers
    private let model = Mutex(TicketModel())

    init(_ runState: RunState, _ callers: Callers) {
        self.runState = runState
        self.callers = callers
    }

    func work(on program: DurableProgram, _ random: inout SimulationRandom) {
        guard random.oneIn(2) else { return callers.call(on: program) { try await self.step($0, timeout: $1) } }
        let query = TicketModel.Query(
            tag: random.pick(["a", "b", "c"]) ?? "",
            leastSize: random.number(0...3),
            isDescending: random.oneIn(2)
        )
        callers.call(on: program) { try await self.read(query, $0, timeout: $1) }
    }

    /// Each server answers, whatever has happened to its index.
    func verify(_ programs: [DurableProgram]) async throws {
        for program in programs {
            try await read(.init(tag: "b", leastSize: 0, isDescending: false), program, timeout: Callers.usualTimeout)
        }
    }

    private func step(_ program: DurableProgram, timeout: Duration) async throws {
        let step = model.withLock { $0.beginStep() }
        let key = TicketModel.keys[step % TicketModel.keys.count]
        switch program.tickets {
        case .old(let tickets): _ = try await tickets.ask(key, timeout: timeout) { .step(step, $0) }
        case .new(let tickets, _): _ = try await tickets.ask(key, timeout: timeout) { .step(step, $0) }
        }
        if runState.isRunning(program.process) { model.withLock { $0.confirm(step) } }
    }

    private func read(_ query: TicketModel.Query, _ program: DurableProgram, timeout: Duration) async throws {
        func check(_ name: String, expected: ([Int]) -> [Int], _ call: () async throws -> [Int]) async throws {
            let start = model.withLock { $0.known }
            let answer = try await call()
            guard runState.isRunning(program.process) else { throw CancellationError() }
            runState.check { () throws(Violation) in
                try model.withLock { model throws(Violation) in
                    try model.observe(answer, of: "\(name) on \(program.process)", since: start, expected: expected)
                }
            }
        }
        guard case .new(_, let index) = program.tickets else {
            return try await check("a read", expected: \.self) {
                try await program.cluster.state(of: OldTicket.self, keys: TicketModel.keys, timeout: timeout).map(
                    \.step
                )
            }
        }
        try await check("\(query)", expected: query.filter) {
            try await index.find(query.tag, from: query.leastSize, descending: query.isDescending, timeout: timeout)
                .entries.map(\.state.step)
        }
        let count = { [query.filter($0).count] }
        try await check("the count of \(query)", expected: count) {
            [try await index.count(query.tag, from: query.leastSize, timeout: timeout)]
        }
    }
}
