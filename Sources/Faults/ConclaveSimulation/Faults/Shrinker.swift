internal import ConclaveActorSimulation

package struct Shrinker {
    private var shrinker: StepShrinker<FaultPlan.Step>

    package init(budget: Int, fails: @escaping (FaultPlan) -> Bool) {
        shrinker = StepShrinker(budget: budget) { fails(FaultPlan($0)) }
    }

    package mutating func shrink(_ plan: FaultPlan) -> FaultPlan { FaultPlan(shrinker.shrink(plan.steps)) }
}
