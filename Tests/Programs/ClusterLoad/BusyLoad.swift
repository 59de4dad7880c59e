import ConclaveCluster

/// Keeps every worker busy, with handlers of 1 ms that send their own next message.
struct BusyLoad: Behavior {
    static func start(actors count: Int, in system: ActorSystem) throws {
        for _ in 0..<count { try system.spawn { BusyLoad() }.send(()) }
    }

    func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {
        let end = now() + 1_000_000
        while now() < end {}
        context.myself.send(())
    }
}
