import Conclave

/// Delays the end of its parent and its earlier siblings by a step.
struct StopStep: AsyncBehavior {
    /// For a step that has its own limits.
    static let options = SpawnOptions(restart: .temporary, shutdown: .infinite)

    let step: @Sendable () async -> Void

    func receive(_ message: consuming Never, _ context: borrowing Context<Never>) async {}

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Never>) async { await step() }
}

extension LocalServer {
    /// Makes a shutdown run `step` before it stops the actors that exist now. Returns false if one has begun.
    ///
    /// - Parameter owner: its end ends the step's actor.
    @discardableResult
    func addShutdownStep(for owner: ActorHandle, _ step: @escaping @Sendable () async -> Void) -> Bool {
        let actor = try? ActorOrigin.library.marking {
            try system.spawn(options: StopStep.options) { [system] in
                StopStep { if system.shutdownPlan != nil { await step() } }
            }
        }
        guard let actor else { return false }
        owner.watch { _ in actor.stop() }
        return true
    }
}
