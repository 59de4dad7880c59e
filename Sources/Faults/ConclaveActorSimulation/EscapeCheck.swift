internal import ConclaveSimulationPlatform
internal import ConclaveSystem
internal import Synchronization

/// The check for Swift tasks that leave a simulation.
enum EscapeCheck {
    private static let warning = """
        warning: simulations cannot detect tasks that escape them, because swift_task_enqueueGlobal_hook is missing, \
        replaced or not called. If your program sets that hook, make it call the previous one.

        """
    /// Relaxed, because it guards no other data.
    private static let hasWarned = Atomic(false)

    /// Tries the check with an empty task. Warns once per process if the task goes unseen.
    static func start() {
        let isWorking = simulation_watch_tasks { Task.detached {} } != 0
        guard !isWorking, !hasWarned.exchange(true, ordering: .relaxed) else { return }
        try? FileDescriptor.standardError.writeAll(Array(warning.utf8))
    }
}
