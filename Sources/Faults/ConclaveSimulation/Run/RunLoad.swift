/// What a workload supplies to a `ClusterRun`: its load, its own faults and its checks.
package protocol RunLoad: Sendable {
    var calls: (made: Int, answered: Int) { get }
    /// The last events, for the report of a failure.
    var trace: String { get }
    /// An HTML page, if the clients' history so far is not linearizable.
    var timeline: String? { get }

    /// Runs the clients that work beside the plan, until the faults end.
    func runClients() async

    /// Returns when the step is due. `gap` is the plan's time since the previous step.
    func work(before step: FaultPlan.Step, gap: Duration) async

    func inject(_ fault: Fault) -> FaultOutcome

    /// Lets some time pass before the next attempt of a check.
    func waitForRecovery() async

    /// Whether the cluster acknowledges a write. Called first after a repair, until it does.
    func isWritable() async -> Bool

    /// Throws unless everything works. Called once all servers have caught up, and again until it returns.
    func verify() async throws

    /// Tests the promises that hold only in a healthy cluster. Called once after `verify`.
    func probe() async throws

    /// The last checks, outside of `Simulation.run`.
    func finish() throws
}

/// Something does not work yet, or is left over. A failure only if it stays that way without faults.
package struct Unsettled: Error, CustomStringConvertible {
    package let description: String

    package init(description: String) { self.description = description }

    package static func unless(_ condition: Bool, _ text: @autoclosure () -> String) throws(Unsettled) {
        if !condition { throw Unsettled(description: text()) }
    }
}
