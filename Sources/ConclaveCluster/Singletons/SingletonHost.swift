import Conclave

/// How this server runs a singleton.
struct SingletonOffer: Sendable {
    /// Spawns and monitors the instance, and returns its address.
    let spawn: @Sendable (_ token: UInt64, borrowing Context<SingletonHost.Message>) throws -> StoredAddress
}

/// Supervises the instance for one token, and ends with it.
struct SingletonHost: Behavior {
    enum Message: Sendable {
        case start
        case instanceEnded
    }

    let offer: SingletonOffer
    let token: UInt64
    let onStart: @Sendable (StoredAddress) -> Void

    /// `started` runs on the steward's thread, where the user's code could delay a renewal.
    func started(_ context: borrowing Context<Message>) { context.myself.send(.start) }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .start: onStart(try offer.spawn(token, context))
        case .instanceEnded: context.stop()
        }
    }
}
