import Conclave

/// Starts a worker that already has its work. If the worker ends, the sender repeats or reports that work.
package struct Begin: RoutineMessage, Sendable {}
