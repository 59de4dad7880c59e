import ConclaveActorSimulation
import ConclaveTestSupport

/// Whether tests search for a cluster's bug from seed 0 on, shrink the failure, and check that its story is short.
let shrinksClusterFailures = TestSettings.isFull || TestSettings.measures

/// Runs `body`, whose explorations shrink their failures only if `shrinksClusterFailures`.
func shrinkingOnlyInFullSize<Value>(_ body: () throws -> Value) rethrows -> Value {
    try Simulation.$shrinksFailures.withValue(shrinksClusterFailures, operation: body)
}
