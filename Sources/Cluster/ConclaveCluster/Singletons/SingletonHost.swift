import Conclave
import ConclaveClusterState

/// How this server runs a singleton.
struct SingletonOffer: Sendable {
    typealias Spawn =
        @Sendable (_ token: UInt64, borrowing Context<SingletonHost.Message>) throws -> (ActorHandle, StoredAddress)

    /// Whether the program has chosen how long a stop may take.
    let hasShutdownRule: Bool
    /// Spawns and monitors the instance.
    let spawn: Spawn
}

/// Supervises the instance for one token, and ends with it.
struct SingletonHost: Behavior {
    enum Message: RoutineMessage, Sendable {
        case start
        case instanceEnded
        /// Stops the instance after its backlog.
        case handOver
        case backlogEnded
        case check
        case position(UInt)
    }

    /// During a handover, an instance is killed if it begins no message for five seconds.
    private static let checkInterval = Duration.milliseconds(250)
    private static let idleCheckLimit = 20

    private let offer: SingletonOffer
    private let token: UInt64
    private let onStart: @Sendable (StoredAddress) -> Void
    private var instance: ActorHandle?
    private var position: UInt?
    /// Checks since `position` has changed.
    private var idleChecks = 0

    init(offer: SingletonOffer, token: UInt64, onStart: @escaping @Sendable (StoredAddress) -> Void) {
        self.offer = offer
        self.token = token
        self.onStart = onStart
    }

    /// `started` runs on the membership actor's thread, where the user's code could delay a renewal.
    func started(_ context: borrowing Context<Message>) { context.myself.send(.start) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        let myself = context.myself
        switch message {
        case .start:
            let (spawned, address) = try offer.spawn(token, context)
            instance = spawned
            onStart(address)
        case .instanceEnded, .backlogEnded: context.stop()
        case .handOver:
            guard let instance, !offer.hasShutdownRule else { return context.stop() }
            instance.keepBehindMail(MailMarker { myself.send(.backlogEnded) })
            context.every(Self.checkInterval) { .check }
            myself.send(.check)
        case .check:
            guard idleChecks <= Self.idleCheckLimit else { return myself.kill() }
            idleChecks += 1
            instance?.reportMailPosition { myself.send(.position($0)) }
        case .position(let new): if exchange(&position, with: new) != new { idleChecks = 0 }
        }
    }
}
