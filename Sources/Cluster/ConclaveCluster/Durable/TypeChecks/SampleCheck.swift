import Conclave
import ConclaveClusterState
import ConclaveCoding

/// Compares a type with the states, sends and timers of its kind. It decodes only those that `ShapeSet` finds new.
final class SampleCheck: @unchecked Sendable {
    // SAFETY: only `examine` uses the variables, and its calls follow each other. None follows a trap or a timeout.

    /// The maximum number of decodings of states. Messages have the same limit.
    static let mostDecodings = 10_000

    private let type: any DurableBehavior.Type
    private let sortsKeys: Bool
    private var shapes = ShapeSet()
    private var decodedStates = 0
    private var decodedMessages = 0
    private let list = Guarded(FindingList(isForTest: false))
    /// The value that is being decoded.
    private let current = Guarded<StoredValue?>(nil)

    /// - Parameter sortsKeys: whether each run must name the same keys, as in a simulation.
    init(_ type: any DurableBehavior.Type, sortsKeys: Bool) {
        self.type = type
        self.sortsKeys = sortsKeys
    }

    var entries: [FindingList.Entry] { list.withLock { $0.entries } }

    /// Runs the program's code.
    func examine(_ shards: [KeyedParts], recordedFields: [UInt64: Set<UInt64>]) {
        let fields = type.fieldsOnceHosted(recordedFields)
        for shard in shards {
            forEach(in: shard.states) { key, state in
                guard shapes.insert(state.bytes, group: state.version) else { return }
                decodedStates += 1
                decode(StoredValue(state, of: ActorKey(key, in: shard.id)), number: decodedStates, fields)
            }
            forEach(in: shard.inboxes) { key, inbox in
                for item in [inbox.mail, inbox.timers[...]].joined() where shapes.insert(item.message, group: .max) {
                    // It may be the reason for this start.
                    if item.mayTrap { continue }
                    decodedMessages += 1
                    decode(StoredValue(item, of: ActorKey(key, in: shard.id)), number: decodedMessages, fields)
                }
            }
        }
    }

    /// Call this after `examine` has trapped. Returns false if that was not in the decoding of a value.
    func recordTrap() -> Bool {
        guard let value = current.withLock({ $0 }) else { return false }
        list.withLock { $0.add(.trap, in: value) }
        return true
    }

    private func decode(_ value: StoredValue, number: Int, _ fields: Set<UInt64>) {
        guard number <= Self.mostDecodings else { return list.withLock { $0.add(.beyondLimit, in: value) } }
        let audit = FieldAudit()
        current.withLock { $0 = value }
        let differences = type.differences(in: value, fieldsOfVersion: fields, audit: audit)
        current.withLock { $0 = nil }
        shapes.recordDictionaries(of: audit)
        list.withLock { for difference in differences { $0.add(difference, in: value) } }
    }

    private func forEach<Value>(in values: [ClusterName: Value], _ body: (ClusterName, Value) -> Void) {
        if sortsKeys {
            for (key, value) in values.sorted(by: { $0.key < $1.key }) { body(key, value) }
        } else {
            for (key, value) in values { body(key, value) }
        }
    }
}

extension Outline {
    /// The states that conflict with this outline of `type`, or have a higher version. It decodes nothing.
    ///
    /// A type that lists all removed fields may refuse any state of a lower version, so those count too.
    func conflicts(in shards: [KeyedParts], of type: any DurableBehavior.Type) -> [KeyedParts] {
        let own = UInt64(clamping: type.version)
        let versions = (type.listsAllRemovedFields ? own : 0)...own
        return shards.compactMap { shard in
            let states = shard.states.filter { !versions.contains($1.version) || conflicts(with: $1.bytes) }
            return states.isEmpty ? nil : KeyedParts(shard.id, states: states)
        }
    }
}
