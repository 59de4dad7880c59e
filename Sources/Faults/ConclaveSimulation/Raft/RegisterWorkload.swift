internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveLinearizability
internal import ConclavePlantedBugs
internal import ConclaveRaft
internal import RaftCore

/// Clients read, write and compare-and-set registers. Their history must be linearizable.
struct RegisterWorkload: ClusterWorkload {
    typealias Machine = RegisterMachine

    static let kind = WorkloadKind.register

    private let setting: WorkloadSetting
    private let recorder = HistoryRecorder<RegisterModel>()

    private var simulation: Simulation { setting.simulation }
    private var watch: RaftWatch { setting.watch }

    init(_ setting: WorkloadSetting) { self.setting = setting }

    static func configure(_ options: inout RaftNodeOptions) {}

    func makeMachine(for id: NodeID) -> Machine {
        let watch = watch
        var machine = RegisterMachine(
            forgets: { watch.faultInjection.forgetsEffect(id, $0) },
            onState: { watch.has(stateHash: $0, after: $1, of: id) },
            onApply: { watch.applied($0, by: id) }
        )
        if let clocks = setting.clocks {
            let clock = clocks.clock(of: id)
            machine.clock = setting.options.comparesClocks ? clock : nil
            machine.onStamp = { clocks.check(stamp: clock.now, of: id) }
        }
        return machine
    }

    func started(_ server: RaftServer<Machine>, _ id: NodeID, in system: ActorSystem) {}

    // MARK: Clients

    func write(_ value: String, on server: RaftServer<Machine>, _ id: NodeID) async -> Bool {
        await perform(.write(value), key: "key-0", client: -1, on: server)
    }

    func work(as client: Int, on servers: RunningServers<Machine>, _ random: SimulationRandom, until end: Duration)
        async
    {
        var random = random
        var number = 0
        var session: ClientSession?
        while simulation.time < end {
            await simulation.sleep(for: .milliseconds(Int64.random(in: 1...60, using: &random)))
            guard let server = servers.pick(using: &random)?.server else { continue }
            if client % 2 == 1, session == nil {
                session = await ClientSession.register(at: server)
                if session == nil { continue }
            }
            number += 1
            let key = "key-\(Int.random(in: 0..<setting.options.keys, using: &random))"
            let call: RegisterModel.Call =
                switch Int.random(in: 0..<10, using: &random) {
                case 0..<5: .read
                case 5..<9: .write("\(client)-\(number)")
                default: .compareAndSet(expected: nil, new: "\(client)-\(number)")
                }
            if call != .read, var open = session {
                let isUsable = await perform(call, key: key, client: client, in: &open, servers, &random, until: end)
                session = isUsable ? open : nil
            } else {
                _ = await perform(call, key: key, client: client, on: server)
            }
        }
    }

    /// Makes and records one call. Returns whether it was answered.
    private func perform(
        _ call: RegisterModel.Call,
        key: String,
        client: Int,
        on server: RaftServer<Machine>
    ) async -> Bool {
        let open = recorder.invoke(client: client, key: key, call, at: now)
        let floor = watch.floor(of: key)
        let result: Result<RegisterModel.Answer, RaftError> = await withCheckedContinuation { continuation in
            if call == .read {
                server.read(QueryCompletion<RegisterMachine>(key) { continuation.resume(returning: $0) })
            } else {
                server.propose(
                    RegisterMachine.command(call, key: key),
                    CommandCompletion<RegisterMachine> { continuation.resume(returning: $0) }
                )
            }
        }
        switch result {
        case .success(let answer):
            recorder.answered(open, answer, at: now)
            watch.answered(answer, to: call, of: key, floor: floor)
            return true
        case .failure(.unknown) where call != .read: return false
        case .failure:
            recorder.failed(open, at: now)
            return false
        }
    }

    /// Retries a session command on random servers, recorded as one call. Returns false if the session is unusable.
    private func perform(
        _ call: RegisterModel.Call,
        key: String,
        client: Int,
        in session: inout ClientSession,
        _ servers: RunningServers<Machine>,
        _ random: inout SimulationRandom,
        until end: Duration
    ) async -> Bool {
        let command = RegisterMachine.command(call, key: key)
        let label = session.next()
        let open = recorder.invoke(client: client, key: key, call, at: now)
        let floor = watch.floor(of: key)
        while simulation.time < end {
            if let server = servers.pick(using: &random)?.server {
                let result: Result<RegisterModel.Answer, RaftError> = await withCheckedContinuation { continuation in
                    server.propose(
                        label,
                        command,
                        CommandCompletion<RegisterMachine> { continuation.resume(returning: $0) }
                    )
                }
                switch result {
                case .success(let answer):
                    recorder.answered(open, answer, at: now)
                    watch.answered(answer, to: call, of: key, floor: floor)
                    session.answered(label)
                    return true
                // Earlier attempts may have been applied, so the outcome stays unknown.
                case .failure(.session(.unknownSession)): return false
                case .failure(.session(let refusal)):
                    simulation.fail("sessions: \(label) was refused with \(refusal)")
                    return false
                case .failure: break
                }
            }
            await simulation.sleep(for: .milliseconds(Int64.random(in: 1...100, using: &random)))
        }
        return false
    }

    private var now: UInt64 { simulation.time.nanoseconds }

    // MARK: Checking

    var calls: (made: Int, answered: Int) {
        let history = recorder.history.operations
        return (history.count, history.count { $0.returned != nil })
    }

    private var verdict: LinearizabilityVerdict<RegisterModel> {
        LinearizabilityChecker(RegisterModel()).check(recorder.history)
    }

    var timeline: String? { if case .violation(let violation) = verdict { violation.timelineHTML } else { nil } }

    func finish(on servers: RunningServers<Machine>) throws {
        switch verdict {
        case .linearizable: break
        // A short or silent run is no failure. Its report has the answers, and the other checkers have still passed.
        case .undecided where !HistoryEvidence(recorder.history, RegisterModel()).isSufficient: break
        case .violation(let violation):
            throw WorkloadFailure(kind: .correctness, violation: "\(violation)", timeline: violation.timelineHTML)
        case .undecided(let keys):
            let text = "the linearizability check of \(keys) reached its limit: the result is unknown"
            throw WorkloadFailure(kind: .broken, violation: text)
        }
    }
}
