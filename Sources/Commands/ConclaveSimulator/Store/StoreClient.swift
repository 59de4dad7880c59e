internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveKeyValue
internal import ConclaveSimulation

/// A simulated client that sends pipelines and transactions to random servers, and checks each reply.
struct StoreClient {
    private typealias Request = StoreChecker.Request

    private let workload: StoreWorkload
    private let servers: StoreWorkload.Servers
    private let usesSession: Bool
    private var random: SimulationRandom
    private var session: (id: Int64, sequence: Int)?

    private var watch: SharedStoreChecker { workload.watch }
    private var simulation: Simulation { workload.simulation }

    init(_ workload: StoreWorkload, _ servers: StoreWorkload.Servers, _ random: SimulationRandom, usesSession: Bool) {
        self.workload = workload
        self.servers = servers
        self.random = random
        self.usesSession = usesSession
    }

    mutating func work(until end: Duration) async {
        while simulation.time < end {
            await pause(upTo: 30)
            guard var connection = workload.connect(to: servers, &random) else { continue }
            for _ in 0..<draw(1...10) where connection.isOpen && simulation.time < end {
                switch draw(0...9) {
                case 0...2: await transact(on: &connection)
                case 3...4 where usesSession: await writeOnce(on: &connection, until: end)
                default: await pipeline(on: &connection)
                }
                await pause(upTo: 60)
            }
            connection.close()
        }
    }

    // MARK: Random calls

    private mutating func draw(_ range: ClosedRange<Int64>) -> Int64 { Int64.random(in: range, using: &random) }

    /// Half of the pauses end at common instants, so that a server joins the commands of several clients.
    private mutating func pause(upTo milliseconds: Int64) async {
        let pause = Duration.milliseconds(draw(1...milliseconds))
        let period = Duration.milliseconds(milliseconds).nanoseconds
        let untilCommon = Duration.nanoseconds(period - simulation.time.nanoseconds % period)
        await simulation.sleep(for: draw(0...1) == 0 ? pause : untilCommon)
    }

    private mutating func drawKey() -> StoreCall.Key { StoreCall.Key.shared.randomElement(using: &random) ?? .marker }

    /// Most keys expire before the next write replaces them.
    private mutating func drawLifetime() -> Int64 { draw(0...4) == 0 ? draw(1...2_000) : draw(1...100) }

    private mutating func drawCall() -> StoreCall {
        let key = drawKey()
        let number = workload.uniqueNumber()
        switch draw(0...39) {
        case 0...8: return .get(key)
        case 9...11: return .getAll
        case 12...13: return .deadline(key)
        case 14...15: return .set(key, "\(number)")
        case 16...20: return .set(key, "\(number)", lifetime: drawLifetime())
        case 21...22: return .set(key, "\(number)", lifetime: drawLifetime(), ifAbsent: true)
        case 23...24: return .append(key, "x\(number)")
        case 25...26: return .add(key, number)
        case 27...28: return .delete(key)
        case 29...30: return .expire(key, after: drawLifetime())
        case 31: return .expireAt(key, watch.now + drawLifetime() - 20)
        case 32: return .persist(key)
        case 33: return .rename(key, to: drawKey())
        default: return .publish(channel: StoreCall.channels[Int(draw(0...1))], "\(number)")
        }
    }

    // MARK: Pipelines

    private mutating func pipeline(on connection: inout StoreConnection) async {
        var sent: [(call: StoreCall, write: (request: Request, ticket: Int)?)] = []
        for _ in 0..<max(1, draw(-2...4)) {
            let call = draw(0...199) == 0 ? .flush : drawCall()
            guard !call.isRead else {
                sent.append((call, nil))
                continue
            }
            let request = Request(call)
            if let ticket = watch.with({ $0.willSend(request) }) { sent.append((call, (request, ticket))) }
        }
        var cursor = watch.with { $0.cursor }
        let time = watch.now
        await connection.send(sent.map(\.call.words))
        for (call, write) in sent {
            let reply = await connection.receive()
            let isAnswered = workload.count(reply)
            guard let reply else { continue }
            // Under faults, a leader's time may be behind.
            let mustBePunctual = isAnswered && !workload.setting.hasFaults
            watch.check { checker in
                if let write { return checker.answered(write.request, ticket: write.ticket, with: reply, &cursor) }
                return checker.answered(call, with: reply, &cursor)
                    ?? (mustBePunctual ? checker.checkPunctual(call, sentAt: time, cursor) : nil)
            }
        }
    }

    // MARK: Sessions

    /// Repeats a write in the client's session, on random servers, until it is answered.
    private mutating func writeOnce(on connection: inout StoreConnection, until end: Duration) async {
        if session == nil, case .integer(let id) = await connection.ask(["RAFT.SESSION", "REGISTER"]) {
            session = (id, 0)
        }
        let request = Request(.add(drawKey(), workload.uniqueNumber()))
        var cursor = watch.with { $0.cursor }
        guard let (id, last) = session, let ticket = watch.with({ $0.willSend(request) }) else { return }
        session = (id, last + 1)
        let words = ["RAFT.ONCE", "\(id)", "\(last + 1)", "\(last + 1)"] + request.calls[0].words
        while simulation.time < end {
            let reply = connection.isOpen ? await connection.ask(words) : nil
            if workload.count(reply), let reply {
                return watch.check { $0.answered(request, ticket: ticket, with: reply, &cursor) }
            }
            if reply?.errorCode == "NOSESSION" { return session = nil }
            connection.close()
            await pause(upTo: 100)
            connection = workload.connect(to: servers, &random) ?? connection
        }
    }

    // MARK: Transactions

    private mutating func transact(on connection: inout StoreConnection) async {
        var watched: WatchModel?
        var isWatchLost = false
        if draw(0...2) > 0 {
            let keys = (0...draw(0...1)).map { _ in drawKey() }
            let first = watch.with { $0.keys.revision }
            guard let reply = await connection.ask(["WATCH"] + keys.map(\.description)) else { return }
            watched = WatchModel(keys: keys, revisions: first...watch.with { $0.keys.revision })
            isWatchLost = reply != .ok
            if Bool.random(using: &random) { await pause(upTo: 150) }
            if draw(0...3) == 0 { await pipeline(on: &connection) }
            if draw(0...9) == 0, await connection.ask(["UNWATCH"]) == .ok {
                watched = nil
                isWatchLost = false
            }
        }
        guard connection.isOpen else { return }
        let calls = (0..<draw(1...4)).map { _ in drawCall() }
        let request = Request(transaction: calls, marker: "\(workload.uniqueNumber())", watch: watched)
        let queued = [["MULTI"]] + request.calls.map(\.words)
        // The checker does not expect the transactions that must fail, so it notices if they reach the log.
        switch draw(0...19) {
        case 0: await expect("OK", after: queued + [["DISCARD"]], on: &connection)
        case 1: await expect("the error EXECABORT", after: queued + [["GET"], ["EXEC"]], on: &connection)
        case _ where isWatchLost: await expect("nil", after: queued + [["EXEC"]], on: &connection)
        default:
            var cursor = watch.with { $0.cursor }
            guard let ticket = watch.with({ $0.willSend(request) }) else { preconditionFailure("a marker was reused") }
            let reply = await lastReply(to: queued + [["EXEC"]], on: &connection)
            workload.count(reply)
            if let reply { watch.check { $0.answered(request, ticket: ticket, with: reply, &cursor) } }
        }
    }

    private func expect(_ brief: String, after commands: [[String]], on connection: inout StoreConnection) async {
        guard let reply = await lastReply(to: commands, on: &connection), reply.brief != brief else { return }
        simulation.fail("transactions: one that must not be applied ended with \(reply.brief), not with \(brief)")
    }

    private func lastReply(to commands: [[String]], on connection: inout StoreConnection) async -> RESPReply? {
        await connection.send(commands)
        var reply: RESPReply?
        for _ in commands { reply = await connection.receive() }
        return reply
    }
}
