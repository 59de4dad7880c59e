import Conclave
import ConclaveCoding
import ConclaveRemote
import Synchronization

/// Calls the user's code.
struct TurnLoop<Actor: DurableBehavior> {
    private struct Unreadable: Error { let error: ClusterError }

    private let cluster: ActorCluster
    private let key: ActorKey
    private var stored: StoredState?
    /// Nil before the first turn, and after a failure or a deletion.
    private var opened: OpenedState<Actor>?

    static func run(_ job: TurnJob, at desk: TurnDesk, in cluster: ActorCluster) {
        var loop = TurnLoop(cluster: cluster, key: job.actor, stored: job.state)
        var (steps, bytes, hasFailedItem) = ([CommitStep](), 0, false)
        for (index, input) in job.inputs.enumerated() where bytes < Gate.heldLimitBytes {
            if case .item(let item) = input {
                let isEnded = item.timer.map { name in steps.contains { $0.ends(timer: name) } } ?? false
                if hasFailedItem || isEnded { continue }
            }
            desk.begin(index)
            let turn = loop.run(input)
            desk.end(turn)
            bytes += turn.memoryBytes
            guard turn.item != nil else { continue }
            steps += turn.steps
            if turn.warning != nil { hasFailedItem = true }
        }
    }

    private mutating func run(_ input: TurnInput) -> HeldTurn {
        var turn: HeldTurn
        switch input {
        case .decided(let turn): return turn
        case .letter(let letter): turn = HeldTurn(letter: letter)
        case .item(let item): turn = HeldTurn(item: item, steps: [.consume(item.id)])
        }
        do {
            try handle(&turn)
            return turn
        } catch let unreadable as Unreadable {
            return HeldTurn(input, failed: .failed(unreadable.error), .unreadable)
        } catch let error as ClusterError {
            return HeldTurn(input, failed: .failed(error), error.reason == .incompatible ? .obstacle : .ordinary)
        } catch {
            return HeldTurn(input, failed: .thrown(RemoteError(error)), .ordinary)
        }
    }

    private mutating func handle(_ held: inout HeldTurn) throws {
        var state = try opened.take() ?? OpenedState<Actor>(stored, of: key)
        let replies = TurnReplies(in: cluster.parts.root)
        defer { replies.expire() }
        let message = try decode(held.letter?.message ?? held.item?.message ?? [], replies)
        var turn = Turn<Actor>(key: key.key.text, in: cluster)
        let sends = SimulatedThread.sendCount
        defer { if SimulatedThread.sendCount != sends { cluster.parts.durable.onDirectSend?(key.description) } }
        try state.value.receive(message, &turn)

        let verdict = Verdict.done(try replies.answers(limit: cluster.parts.durable.messageLimitBytes))
        let saved = turn.isDeleted ? nil : try state.save()
        if saved != nil || turn.isDeleted || !turn.steps.isEmpty || !turn.notices.isEmpty || held.item != nil {
            try state.requireWhole(key)
        }
        if !turn.steps.isEmpty { held.steps += turn.steps }
        if let saved { held.steps.append(.save(saved)) }
        if turn.isDeleted { held.steps.append(.delete) }
        if let id = held.letter?.requestID { held.steps.append(.remember(id, answer: verdict.stored)) }
        (held.verdict, held.notices) = (verdict, turn.notices)
        (stored, opened) = turn.isDeleted ? (nil, nil) : (saved ?? stored, state)
    }

    private func decode(_ bytes: [UInt8], _ replies: TurnReplies) throws -> Actor.Message {
        do {
            return try bytes.withUnsafeBytes { try WireFormat.decode(Actor.Message.self, from: $0, context: replies) }
        } catch {
            let text = "the build on \(cluster.id) cannot read a message for \(key): \(error). Upgrade that server"
            throw Unreadable(error: ClusterError(.incompatible, text))
        }
    }
}

/// Makes the replies of one message, and keeps what the handler passes to them.
private final class TurnReplies: ReplyReader {
    /// SAFETY: a value is moved into the reply, and only the turn reads it, after its handler has returned.
    private struct Outcome: @unchecked Sendable {
        var value: (any Encodable)?
        var error: (any Error)?
    }

    /// A handler could pass its reply to another thread.
    private final class Outcomes: Sendable {
        let byIndex = Mutex<[Outcome]>([])
    }

    private let root: ActorHandle
    private let outcomes = Outcomes()
    private var made: [(index: Int, reply: Any, relay: ReplyRelay)] = []

    init(in root: ActorHandle) { self.root = root }

    func reply<Value: Codable>(at index: Int) throws -> Reply<Value> {
        // A type may read a field twice, for example to try two layouts.
        if let known = made.last(where: { $0.index == index })?.reply as? Reply<Value> { return known }
        guard (0..<Verdict.replyLimit).contains(index) else { throw UnreadableClusterData() }
        let (reply, relay) = Reply<Value>.relayed(in: root) { [outcomes] result in
            let outcome: Outcome
            switch result {
            case .value(let value): outcome = Outcome(value: value)
            case .thrown(let error): outcome = Outcome(error: error)
            case .dropped, .expired: return
            }
            outcomes.byIndex.withLock {
                while $0.count <= index { $0.append(Outcome()) }
                $0[index] = outcome
            }
        }
        made.append((index, reply, relay))
        return reply
    }

    /// Later calls of the replies are discarded.
    func expire() { for entry in made { entry.relay.expire() } }

    func answers(limit: Int) throws(ClusterError) -> [Answer] {
        var (answers, bytes) = ([Answer](), 0)
        for outcome in outcomes.byIndex.withLock({ $0 }) {
            if let value = outcome.value {
                let encoded = try encodeDurable(value, as: "a durable actor's answer", limit: limit)
                bytes += encoded.count
                answers.append(.value(encoded))
            } else if let error = outcome.error {
                bytes += 2 * DurableLimit.reasonBytes
                answers.append(.thrown(RemoteError(error)))
            } else {
                answers.append(.none)
            }
            guard bytes <= limit else {
                throw ClusterError(.limit, "the answers to one message have at most \(limit) bytes. Split the data")
            }
        }
        return answers
    }
}
