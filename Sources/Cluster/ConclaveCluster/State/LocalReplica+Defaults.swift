import Conclave
import ConclaveClusterState
import ConclaveCoding
import ConclaveSystem

// A key without a stored state has the value of `init()`, so all builds of a version must agree on that value.
// These functions run the program's code.
extension LocalReplica {
    func initialValue<Actor: DurableBehavior>(of type: Actor.Type) -> InitialValue {
        if let known = initialValues.withLock({ $0[ObjectIdentifier(type)] }) { return known }
        let initial = InitialValue { Actor() }
        initialValues.withLock { $0[ObjectIdentifier(type)] = initial }
        return initial
    }

    /// The fields whose value in `init()` differs from the recorded one. Sorted.
    ///
    /// - Parameter records: the kind's, by version.
    func changedDefaults<Actor: DurableBehavior>(of type: Actor.Type, since records: [UInt64: Set<UInt64>]) -> [String]
    {
        guard let record = records[UInt64(clamping: Actor.version)], case var initial = initialValue(of: type),
            initial.differs(from: record)
        else { return [] }
        let fields = initial.changedFields(since: record, of: { Actor() }, wait: hasThreads ? blockThread : { _ in })
        initialValues.withLock { $0[ObjectIdentifier(type)] = initial }
        return fields
    }

    /// Call this before a value of `init()` becomes a part of this actor's state.
    func requireRecordedDefaults(of type: (some DurableBehavior).Type, for actor: ActorKey) throws(ClusterError) {
        let fields = changedDefaults(of: type, since: view.content.shards.kinds[actor.kind]?.fields ?? [:])
        guard !fields.isEmpty else { return }
        let problem = "\(actor) needs values of init(), which \(FieldTexts.changedDefaults(fields))"
        throw ClusterError(.incompatible, "\(problem). \(FieldTexts.remedyForDefaults)")
    }
}

/// Other actors are not delayed.
func blockThread(for duration: Duration) {
    // Only the body could throw.
    try? runBlocking { SystemThread.sleep(for: duration) }
}
