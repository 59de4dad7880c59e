internal import Conclave
internal import ConclaveActorSimulation

/// The steps of a plan, for a `FaultDriver`. Faults overlap, and later steps repair them.
struct ClusterFaults: FaultList {
    private let plan: FaultPlan
    private let start: UInt64
    private let inject: @Sendable (FaultPlan.Step) throws -> InjectedFault?
    private var number = 0

    /// - Parameters:
    ///   - start: the plan's time zero, in nanoseconds.
    ///   - inject: applies a fault, and returns what the story tells and an exploration counts, if anything.
    init(
        _ plan: FaultPlan,
        from start: UInt64,
        inject: @escaping @Sendable (FaultPlan.Step) throws -> InjectedFault?
    ) {
        self.plan = plan
        self.start = start
        self.inject = inject
    }

    mutating func next(after now: UInt64) -> PlannedFault? {
        guard number < plan.steps.count else { return nil }
        defer { number += 1 }
        let step = plan.steps[number]
        let time = start + step.time.nanoseconds
        return PlannedFault(number: number, start: time, isRepair: step.fault == .repair) { [inject] in
            try inject(step)
        }
    }
}
