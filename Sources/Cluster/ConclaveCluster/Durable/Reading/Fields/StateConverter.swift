import Conclave
import ConclaveClusterState
import ConclaveCoding
import ConclaveText

/// A stored state with its key.
typealias KeyedState = (key: ClusterName, state: StoredState)

/// Decodes states whose fields are not plain, and encodes them as this build would. Any thread may use it.
///
/// That supplies the defaults and runs the conversions of `init(from:)`. It also reveals the `unseen` types.
final class StateConverter: Sendable {
    typealias Outcome = Result<[UInt8], ClusterError>

    /// After this many states of a kind have trapped, no further one is decoded. Each trap costs a thread.
    static let trapLimit = 4

    let kind: ClusterName
    let version: UInt64
    let type: any DurableBehavior.Type
    /// Invariant: a field changes only while its type is `unseen`.
    private let known: Guarded<[StateField]>

    /// Runs the program's code.
    init<Actor: DurableBehavior>(_ type: Actor.Type, paths: [StatePath]) throws(ClusterError) {
        kind = try ClusterName(Actor.kind, as: "a kind")
        version = UInt64(clamping: Actor.version)
        self.type = type
        known = Guarded(paths.map { StateField($0, in: Actor()) })
    }

    var fields: [StateField] { known.withLock { $0 } }

    /// Runs the program's code on the calling thread.
    func convert(_ found: KeyedState, in replica: LocalReplica?) -> Outcome {
        do {
            let value = try type.read(found.state, of: ActorKey(kind: kind, key: found.key), in: replica)
            for (position, field) in fields.enumerated() where field.type == .unseen {
                let seen = StateField(field.path, in: value)
                known.withLock { if $0[position].type == .unseen, seen.type != .unseen { $0[position] = seen } }
            }
            return .success(try encodeDurable(value, as: "a durable actor's state", limit: .max))
        } catch {
            return .failure(error as? ClusterError ?? ClusterError(.incompatible, "\(error)"))
        }
    }

    /// Like `convert`, but fails if a second decoding gives a field other values. Servers would disagree about those.
    private func convertRepeatably(_ found: KeyedState, in replica: LocalReplica) -> Outcome {
        let outcome = convert(found, in: replica)
        guard case .success(let first) = outcome else { return outcome }
        let supplied = fields.filter { field in
            WireValue.read(found.state.bytes) { field.forEachValue(in: $0) { _ in } } != true
        }
        guard !supplied.isEmpty, case .success(let second) = convert(found, in: replica),
            let field = supplied.first(where: { $0.keys(in: first) != $0.keys(in: second) })
        else { return outcome }
        let problem = "each decoding of \(kind) \(found.key) gives '\(field.path.text.excerpt)' another value"
        return .failure(
            ClusterError(.incompatible, "\(problem). Give the field a constant default, or make it optional")
        )
    }

    /// Runs the program's code in isolation. A trap fails its own state, which is not decoded again. From `trapLimit`
    /// on, all states fail with `limit`.
    ///
    /// - Parameter limit: replaces the budget of the use.
    func convert(_ states: [KeyedState], for use: Isolation.Use, limit: Int? = nil, _ access: ReadAccess) async throws
        -> [Outcome]
    {
        let done = Outcomes()
        while case let rest = states.dropFirst(done.all.count), !rest.isEmpty {
            let trapped = access.coders.trappedStates.withLock { $0[kind] ?? [] }
            guard trapped.count < Self.trapLimit else {
                let problem = "decoding has trapped for \(Self.trapLimit) states of \(kind)"
                let error = ClusterError(
                    .limit,
                    "\(problem). Correct init(from:) or the states, and restart the server"
                )
                return done.all + rest.map { _ in .failure(error) }
            }
            do {
                try await access.coders.run(for: use, limit: limit) { [self] in
                    for found in rest {
                        let outcome =
                            if trapped.contains(found.state) { trap(found) } else if use == .indexes {
                                convertRepeatably(found, in: access.replica)
                            } else { convert(found, in: access.replica) }
                        done.values.withLock { $0.append(outcome) }
                    }
                }
            } catch is CoderTrap {
                guard let culprit = states.dropFirst(done.all.count).first?.state else { break }
                access.coders.trappedStates.withLock {
                    if $0[kind]?.contains(culprit) != true { $0[kind, default: []].append(culprit) }
                }
            }
        }
        return done.all
    }

    private func trap(_ found: KeyedState) -> Outcome {
        .failure(ClusterError(.incompatible, "decoding the state of \(kind) \(found.key) has trapped. Repair it"))
    }

    private final class Outcomes: Sendable {
        let values = Guarded<[Outcome]>([])

        var all: [Outcome] { values.withLock { $0 } }
    }
}

extension DurableBehavior {
    /// The value that a turn would see. Throws like `OpenedState`.
    static func read(_ stored: StoredState, of actor: ActorKey, in replica: LocalReplica?) throws -> Self {
        try OpenedState<Self>(stored, of: actor, in: replica, willSave: false).value
    }
}
