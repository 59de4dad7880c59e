import Conclave
import ConclaveClusterState

/// One durable actor in memory, whatever its type. Its gate and its runner pass it back and forth.
///
/// It needs no check against the replica: within an epoch, only its own turns change the state.
class Activation: @unchecked Sendable {
    // SAFETY: only one actor at a time uses it, and messages pass it on. No access spans a call of a user's code.

    /// The state after its last turn.
    @exclusivity(unchecked) final var stored: StoredState?

    init(stored: StoredState?) { self.stored = stored }

    func run(_ inputs: [TurnInput], awaitedCount: Int, with runnerState: RunnerState) {
        preconditionFailure("only TurnLoop runs turns")
    }

    /// Destroys the decoded value.
    func passivate() {}
}

/// What a server needs to run the actors of one kind.
struct HostedKind: Sendable {
    let fields: BuildFields
    /// Runs no code of the user: the first turn decodes the state.
    let activate: @Sendable (ActorKey, StoredState?) -> Activation
}

/// Destroys decoded values, and stops. A value may hold an object whose `deinit` is the user's code.
struct Passivator: Behavior {
    struct Message: RoutineMessage, Sendable { let activations: [Activation] }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        for activation in message.activations { activation.passivate() }
        context.stop()
    }
}
