internal import ConclaveActorSimulation
internal import RaftCore

extension FaultPlan {
    /// Adds a fault that only delays every few seconds. The other faults stay as they are.
    mutating func addSlowness(nodes: [NodeID], until end: Duration, using random: inout SimulationRandom) {
        let interval: ClosedRange<Duration> = .milliseconds(100) ... .seconds(8)
        var time = interval.draw(&random)
        while time < end, let victim = nodes.randomElement(using: &random) {
            let busy = Fault.busyWorkers(victim, FaultKnobs().pause.draw(&random))
            let faults: [Fault] = [.network(.distant), .network(NetworkFaults()), busy]
            let place = steps.firstIndex { $0.time > time } ?? steps.count
            steps.insert(Step(time: time, fault: faults.randomElement(using: &random) ?? .heal), at: place)
            time += interval.draw(&random)
        }
    }
}
