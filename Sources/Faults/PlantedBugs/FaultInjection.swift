package import ConclaveFaultSites
package import RaftCore

/// Plants a bug by altering a core's incoming messages, its state or its stored data. Works for bare cores
/// (`World`) and for the servers of a simulated cluster.
package struct FaultInjection: Sendable {
    /// Replaces a message before its receiver handles it. Nil discards it.
    package var changeMessage: @Sendable (RaftMessage, RaftCore) -> RaftMessage? = { message, _ in message }
    /// Changes a core before an input. Only called if there is an `afterInput`.
    package var beforeInput: @Sendable (CoreInput, inout RaftCore) -> Void = { _, _ in }
    /// Changes a core after an input. The second argument is the core before the input.
    package var afterInput: (@Sendable (CoreInput, RaftCore, inout RaftCore) -> Void)?
    /// Which messages are sent before the output is durable.
    package var sendsBeforePersist: @Sendable (RaftMessage) -> Bool = { _ in false }
    /// Writes count as durable as soon as they are issued.
    package var reportsWritesEarly = false
    /// Changes what a restarted server finds on its disk.
    package var restored: @Sendable (RestoredState) -> RestoredState = { $0 }
    /// Other servers accept a server that lost its data. Servers only.
    package var admitsWipedServers = false
    /// Leaders change the voters at once, even if no majority of them answers. Servers only.
    package var skipsRollCall = false
    /// Whether a server skips the command at this position. Servers only.
    package var forgetsEffect: @Sendable (NodeID, _ place: Int) -> Bool = { _, _ in false }
    /// Changes the first configuration that a server is started with.
    package var firstConfiguration: @Sendable (NodeID, Configuration) -> Configuration = { $1 }
    /// A bug that is not in the core, and so has a `FaultSite`. Servers only.
    package var bugAtSite: PlantedBug?

    /// Plants nothing.
    package init() {}
}
