extension Simulation {
    /// For how long pauses, busy workers, and slow or hung disks still delay the work of some machine.
    package var remainingMachineDelay: Duration { .nanoseconds(world.locked { $0.remainingDelay }) }

    /// Ends those faults on all machines. The work that they have delayed becomes ready.
    package func endMachineDelays() { world.locked { $0.endDelays() } }
}

extension SimulatedMachine {
    package var isPaused: Bool { world.locked { $0.isPaused(number) } }
}
