import Conclave
import ConclaveClusterState

/// What `OwnerCore` needs done, in order. Each comment names the event that must bring the result.
///
/// The results of reads and proposals must arrive in the order in which the replica has produced them.
enum OwnerEffect {
    /// Reads these actors from this server's replica: `loaded`.
    case load([(slot: Gates.Slot, actor: ActorKey, calls: Gate.NextCalls)], at: Microseconds)
    /// Reads when the inboxes of these shards are due: `recordWakes`.
    case readInboxes([ShardID])
    /// Reads the free space in these inboxes: `endWaits`.
    case readCapacities(Set<ActorKey>)
    /// Calls the handlers: `ran`.
    case run(TurnBatch, needsIsolation: Bool)
    /// Proposes the batch: `proposed`, with a success only when this server's replica has the batch.
    case commit(CommitBatch)
    /// Makes a linearizable query: `checked`. The core repeats a check that gets no result.
    case check(ReadCheck)
    /// Proposes that this server hosts a kind: `offered`.
    case offer(ClusterName, memberEpoch: UInt64, KindFields)
    /// Proposes an upkeep: `upkept`.
    case upkeep(DurableCommand)
    /// Delivers the outcomes, notices and lines of committed turns. This ends their calls.
    case release([HeldTurn], of: ActorKey)
    /// Ends a call without a turn.
    case finish(Call, CallOutcome)
    /// Destroys decoded values.
    case passivate([Activation])
    /// Starts a timer: `alarmRang`.
    case setAlarm(after: Microseconds)
    case log(LogLine.Level, String, about: ActorKey? = nil)
}
