/// Why a simulation failed.
///
/// ```swift
/// do {
///     try simulation.advance(by: .seconds(60))
/// } catch SimulationError.violation(let complaint) {
///     print(complaint)
/// }
/// ```
public enum SimulationError: Error, Sendable, CustomStringConvertible {
    /// The body waits, but nothing is ready or pending. It may wait for real time or another thread.
    case stalled
    /// The body did not return before its deadline of virtual time.
    case deadline(Duration)
    /// This many steps ran without an idle moment, for example because actors send each other messages forever.
    case livelock(steps: Int)
    /// Code ran on a thread outside the simulation, as with `Task { }` or a socket, so the run is not repeatable.
    case outsideInterference
    /// Two runs with the same seed took different steps. Thrown by `Simulation.twice`, and the cause of a replay that
    /// did not repeat its recording.
    case notRepeatable
    /// A checker's message.
    case violation(String)

    /// The error, and what to look for.
    public var description: String {
        switch self {
        case .stalled: "stalled: the body waits, but nothing is ready or pending. Does it wait for real time?"
        case .deadline(let deadline):
            "the body did not return within \(deadline) of virtual time. Does it wait for real time?"
        case .livelock(let steps): "livelock: \(steps) steps without an idle moment"
        case .outsideInterference:
            "outside interference: something in the simulation uses a thread outside of it. Look for Task { }, "
                + "Task.sleep, dispatch queues, sockets and threads. Instead, actors can set timers, and bodies of "
                + "Simulation.run can use task groups, async let and Simulation.sleep"
        case .notRepeatable:
            "two runs of the same seed took different steps: do they use real random numbers or a dictionary's order?"
        case .violation(let violation): "violation: \(violation)"
        }
    }
}
