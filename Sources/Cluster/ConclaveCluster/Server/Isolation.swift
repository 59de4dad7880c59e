import Conclave
import ConclaveClusterState

/// Runs the program's code where a trap does not end the process: in a second system, which has trap isolation.
///
/// Each trap costs a thread, so each use has its own budget. A budget reserves nothing: all uses and the program's own
/// systems share the traps that a process survives, at most 256.
///
/// An actor that has workers keeps an `Isolation`. A task calls `IsolatedCoders.run`.
struct Isolation {
    enum Use {
        case turns, jobs, inspection, repairs, indexes, migrations
        case typeChecks

        /// The most traps that this use may cost.
        var budget: Int {
            switch self {
            case .turns, .jobs, .inspection, .migrations: 32
            case .repairs: 8
            // All kinds may be checked at once, in the background and for a caller.
            case .typeChecks: 2 * DurableLimit.kinds
            // All builders may run at once.
            case .indexes: ReadLimit.indexes
            }
        }
    }

    private let use: Use
    private var twin: ActorSystem?

    init(for use: Use) { self.use = use }

    /// The second system. The first call starts it, and it ends with the calling actor.
    mutating func system<Message>(_ local: LocalServer, _ context: borrowing Context<Message>) throws -> ActorSystem {
        if let twin { return twin }
        let twin = context.system.makeTwin(with: .upTo(use.budget))
        // A killed step does not run, and neither does one that fails to start.
        ActorHandle(context.myself).watch { _ in Task { await twin.shutdown() } }
        try context.spawn(nil) { StopStep { await twin.shutdown() } }
        self.twin = twin
        return twin
    }
}
