extension ActorSystem {
    /// Runs the system until it ends, shutting it down if the task is cancelled.
    ///
    /// For hosts that run services and cancel their tasks to stop them. It leaves no thread or timer behind.
    ///
    /// - Parameter time: the shutdown timeout, after which remaining actors are killed. If nil, only each actor's own
    ///   shutdown timeout applies.
    /// - Throws: `SupervisionError` if the actors exceeded the system's restart intensity.
    public func run(shutdownWithin time: Duration? = ActorSystem.shutdownTime) async throws {
        checkCallerIsOutside()
        _ = try? await terminated()
        await shutdown(within: time)
        if let failure { throw failure }
    }
}
