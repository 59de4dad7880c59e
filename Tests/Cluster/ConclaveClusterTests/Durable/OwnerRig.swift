import ConclaveRaft
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Drives an `OwnerCore` with a real table and no cluster. Effects complete in a random order, and the replica lags.
///
/// The rig also plays the handlers. A state is the list of the messages that have changed it.
final class OwnerRig {
    /// What a turn does with a message.
    enum Action: Equatable {
        case read, write, fail
        case send(to: Int)
    }

    struct Message {
        let key: Int
        let action: Action
    }

    static let own = ServerProcess(server: NodeID(1), process: 1)
    private static let failure = ClusterError(.invalid, "the handler throws")
    private static let times = LeaseTimes(lease: 2_000_000_000)

    let keys: [ActorKey]
    var random: TestRandom
    /// Whether proposals and queries fail, and batches end early.
    var hasFaults = false
    var hungKey: Int?
    var core: OwnerCore
    private(set) var time = OwnerTime()
    /// The leader's.
    private(set) var table = DurableTable()
    /// A message's number is its index. A call has the number of its message.
    private(set) var messages: [Message] = []
    private(set) var calls: [Int] = []
    private(set) var outcomes: [Int: CallOutcome] = [:]
    /// The send of each message that has one.
    private(set) var sends: [Int: Int] = [:]
    private(set) var results: Set<CommitResult> = []
    /// The calls that were answered from a state without a send that was committed before them.
    private(set) var overtakers: [Int] = []
    private(set) var runCounts: [Int: Int] = [:]

    /// For each open call, the sends that its turn must see. Removed if the inbox gets stuck.
    private var earlierSends: [Int: [Int]] = [:]
    /// The state that each message has found in its latest run.
    private var found: [Int: [UInt8]] = [:]
    private var cluster = ClusterState()
    private var output = DurableTable.Output()
    private var replica = DurableTable()
    /// What the replica's applier has to do, and what it has sent to the owner.
    private var applier: [() -> Void] = []
    private var mailbox: [(inout OwnerCore) -> Void] = []
    private var pending: [OwnerEffect] = []

    /// Returns when the core owns all shards.
    init(seed: UInt64, inboxLimit: Int = 3, trustsReplica: Bool = false) throws {
        random = TestRandom(seed: seed)
        keys = try (0..<4).map { try ActorKey(kind: "k", key: "\($0)") }
        core = OwnerCore(
            OwnerSettings(
                own: Self.own,
                times: Self.times,
                isOnlyReplica: trustsReplica,
                retention: RequestRetention(),
                gateLimit: 2,
                inboxLimit: inboxLimit,
                idleTicks: 5
            )
        )
        table.settings.inboxLimit = inboxLimit
        _ = cluster.apply(.join(Self.own.server, process: Self.own.process, leaseNanoseconds: 2_000_000_000))
        let fields = BuildFields(version: 0)
        core.host(keys[0].kind, HostedKind(fields: fields) { _, stored in Activation(stored: stored) })
        tick()
        try settle()
    }

    // MARK: Events

    @discardableResult
    func call(
        _ key: Int,
        _ action: Action,
        from server: UInt64 = 1,
        timeout: Nanoseconds? = nil,
        requestID: ClusterName? = nil
    ) -> Int {
        let number = add(Message(key: key, action: action))
        let call = Call(
            for: keys[key],
            request: requestID.map { Call.Request(id: $0, askedAt: time.now.signed) },
            message: Self.bytes(of: number),
            expiresAt: timeout.map { time.now + $0 } ?? .max,
            from: ServerProcess(server: NodeID(server), process: server),
            number: UInt64(number)
        )
        calls.append(number)
        let mail = Array((table.inbox(of: keys[key]) ?? Inbox()).mail)
        if !isStuck(key) { earlierSends[number] = history(of: key) + mail.flatMap { Self.numbers(in: $0.message) } }
        core.add(call, epoch: table.map[keys[key].shard].epoch)
        return number
    }

    /// Commits a send, as the turn of an actor on another server does.
    func send(_ key: Int, _ action: Action) {
        let number = add(Message(key: key, action: action))
        table.send(Self.bytes(of: number), to: keys[key], trace: [], at: time.logTime, &output)
        replicate()
    }

    func move(_ key: Int, away: Bool) {
        let shard = keys[key].shard
        table.counter += 1
        let moved = ShardMap.Shard(owner: away ? 9 : 1, epoch: table.counter)
        table.map.kinds[shard.kind]?.shards[shard.index] = moved
        replicate(changesPlacement: true)
    }

    func tick(count: UInt64 = 1) {
        let now = time.now + count * Self.times.tick
        time = OwnerTime(logTime: now.microseconds, timeOfDay: now.microseconds, now: now)
        core.follow(view, at: time)
        core.tick(count: Int(count), at: now)
    }

    /// Lets one thing happen.
    func step() throws {
        switch random.below(6) {
        case 0: core.advance(at: time)
        case 1: core.startCommits(at: time.now)
        case 2: if !pending.isEmpty { try complete(pending.remove(at: random.below(pending.count))) }
        case 3: for _ in 0..<random.below(applier.count + 1) { applier.removeFirst()() }
        default: for _ in 0..<random.below(mailbox.count + 1) { mailbox.removeFirst()(&core) }
        }
        takeEffects()
        if let broken = core.brokenInvariant { Issue.record("\(broken)") }
    }

    /// Runs until only the passing of time or the hung key can cause more.
    func settle() throws {
        for _ in 0..<100_000 {
            core.advance(at: time)
            takeEffects()
            if applier.isEmpty, mailbox.isEmpty, pending.allSatisfy(hangs), !core.commits.canStart, core.ready.isEmpty {
                return
            }
            try step()
        }
        Issue.record("the owner does not come to rest")
    }

    /// The numbers of the messages that have changed the key, in order.
    func history(of key: Int) -> [Int] { Self.numbers(in: table.state(of: keys[key])?.bytes ?? []) }

    static func numbers(in bytes: [UInt8]) -> [Int] {
        stride(from: 0, to: bytes.count, by: 2).map { Int(bytes[$0]) << 8 | Int(bytes[$0 + 1]) }
    }

    private static func bytes(of number: Int) -> [UInt8] { [UInt8(number >> 8), UInt8(number & 255)] }

    private func add(_ message: Message) -> Int {
        let number = messages.count
        messages.append(message)
        if case .send(let receiver) = message.action { sends[number] = add(Message(key: receiver, action: .write)) }
        return number
    }

    // MARK: Effects

    private var view: OwnerView {
        let content = ReplicaView.Content(ownership: cluster.ownership, shards: replica.map, reviewsJobsAt: nil)
        return OwnerView(content: content, hasAgreedTime: true, isClockSettled: true)
    }

    private func isStuck(_ key: Int) -> Bool {
        guard let inbox = table.inbox(of: keys[key]) else { return false }
        return inbox.waitsFor != nil || inbox.mail.contains { $0.due > 0 }
    }

    private func fails() -> Bool { hasFaults && random.below(10) == 0 }

    private func hangs(_ effect: OwnerEffect) -> Bool {
        if case .run(let batch, _) = effect, let hungKey { batch.actor == keys[hungKey] } else { false }
    }

    private func takeEffects() {
        var effects: [OwnerEffect] = []
        core.takeEffects(into: &effects)
        for effect in effects {
            switch effect {
            case .load(let loads, let now):
                read { [unowned self] core, table in
                    for (slot, actor, calls) in loads {
                        core.loaded(slot, LoadedActor(actor, for: calls, at: now, from: table), at: time)
                    }
                }
            case .readInboxes(let shards): read { $0.recordWakes(shards.flatMap($1.dueTimes)) }
            case .readCapacities(let receivers):
                read { [unowned self] in $0.endWaits($1.capacities(of: receivers), at: time.now) }
            case .release(let turns, _):
                for turn in turns { if let call = turn.call { end(call, turn.outcome) } }
            case .finish(let call, let outcome): end(call, outcome)
            case .run, .commit, .check, .offer, .upkeep: pending.append(effect)
            case .passivate, .setAlarm, .log: break
            }
        }
    }

    private func end(_ call: Call, _ outcome: CallOutcome?) {
        let number = Int(call.number)
        #expect(outcomes[number] == nil, "call \(number) ends twice")
        outcomes[number] = outcome
        let earlier = earlierSends.removeValue(forKey: number) ?? []
        switch outcome {
        case .done?, .failed(Self.failure)?:
            if !Set(earlier).isSubset(of: Self.numbers(in: found[number] ?? [])) { overtakers.append(number) }
        default: break
        }
        guard case .done(let answers)? = outcome, case .value(let seen) = answers[0] else { return }
        let committed = table.state(of: call.actor)?.bytes ?? []
        #expect(committed.starts(with: seen), "an answer leaves before its commit")
    }

    private func complete(_ effect: OwnerEffect) throws {
        guard !hangs(effect) else { return pending.append(effect) }
        switch effect {
        case .run(let batch, _): core.ran((batch.gate, run(batch), batch.activation), at: time.now)
        case .commit(let batch):
            let result = try commit(batch)
            afterReplication { [unowned self] core, _ in core.proposed(lane: batch.lane, result, at: time.now) }
        case .check(let check):
            guard !fails() else { return }
            afterReplication { [unowned self] in $0.checked(check.number, check.results(in: $1), at: time.now) }
        case .offer(let kind, let epoch, let fields):
            let answer = try apply(.host(kind, memberEpoch: epoch, fields))
            core.offered(kind, memberEpoch: epoch, .success(answer))
        case .upkeep(let command): core.upkept(.success(try apply(command)), at: time.now)
        default: Issue.record("\(effect) does not wait")
        }
    }

    private func commit(_ batch: CommitBatch) throws -> Result<ClusterAnswer, RaftError> {
        if fails() { return .failure(random.below(3) == 0 ? .outOfMemory : .timeout) }
        let answer = try apply(.commit(batch))
        if case .committed(let codes) = answer { results.formUnion(codes.compactMap(CommitResult.init)) }
        return fails() ? .failure(.timeout) : .success(answer)
    }

    private func apply(_ command: DurableCommand) throws -> ClusterAnswer {
        let before = table.map
        var bytes = command.encoded
        bytes.withUnsafeMutableBytes { DurableCommand.stamp($0) { time.logTime.count } }
        let (stamped, stamp) = try DurableCommand.decode(bytes[...])
        let answer = try table.apply(stamped, at: stamp, cluster.ownership, &output)
        replicate(changesPlacement: table.map != before)
        return answer
    }

    private func replicate(changesPlacement: Bool = false) {
        earlierSends = earlierSends.filter { !isStuck(messages[$0.key].key) }
        let wakes = exchange(&output.wakes, with: [])
        applier.append { [unowned self, table] in
            replica = table
            if changesPlacement { mailbox.append { [unowned self] in $0.follow(view, at: time) } }
            mailbox.append { $0.recordWakes(wakes) }
        }
    }

    private func read(_ event: @escaping (inout OwnerCore, DurableTable) -> Void) {
        mailbox.append { [replica] in event(&$0, replica) }
    }

    private func afterReplication(_ event: @escaping (inout OwnerCore, DurableTable) -> Void) {
        applier.append { [unowned self] in read(event) }
    }

    // MARK: Handlers

    /// Ends after an item that fails, and may end early, as after a trap.
    private func run(_ batch: TurnBatch) -> [HeldTurn] {
        var turns: [HeldTurn] = []
        for input in batch.inputs {
            let turn = run(input, batch.activation)
            turns.append(turn)
            if turn.warning != nil || fails() { break }
        }
        return turns
    }

    private func run(_ input: TurnInput, _ activation: Activation) -> HeldTurn {
        var turn: HeldTurn
        let bytes: [UInt8]
        switch input {
        case .decided(let turn): return turn
        case .call(let call):
            turn = HeldTurn(call: call)
            bytes = call.message
        case .item(let item):
            turn = HeldTurn(item: .init(item), steps: [.consume(item.id)])
            bytes = item.message
        }
        let number = Self.numbers(in: bytes)[0]
        found[number] = activation.stored?.bytes
        runCounts[number, default: 0] += 1
        let action = messages[number].action
        if action == .fail { return HeldTurn(input, failed: .failed(Self.failure), .ordinary) }
        if let send = sends[number] { turn.steps.append(.send(keys[messages[send].key], Self.bytes(of: send))) }
        if action != .read {
            let state = StoredState(version: 0, bytes: (activation.stored?.bytes ?? []) + bytes)
            activation.stored = state
            turn.steps.append(.save(state))
        }
        turn.outcome = .done([.value(activation.stored?.bytes ?? [])])
        return turn
    }
}
