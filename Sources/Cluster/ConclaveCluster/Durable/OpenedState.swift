package import ConclaveClusterState
import ConclaveCoding

/// An actor's decoded value, and what this build knows about the bytes that it came from.
final class OpenedState<Actor: DurableBehavior> {
    // SAFETY: only one turn at a time has this object, and a handler cannot reach it.
    @exclusivity(unchecked) var value: Actor
    /// The encoding of the unchanged value. The stored bytes may differ, for example in the order of a set.
    @exclusivity(unchecked) private var baseline: [UInt8]
    @exclusivity(unchecked) private var form = StoredForm<Actor>()
    /// The encoding of `init()`, if the value has taken fields from it that are not stored yet.
    @exclusivity(unchecked) private var defaults: [UInt8]?
    /// Whether `receiveReadOnly` has handled a message since the value was last encoded.
    @exclusivity(unchecked) private(set) var hasUncheckedReads = false
    private let actor: ActorKey

    private static var version: UInt64 { UInt64(Actor.version) }

    /// - Parameter fieldsOfVersion: The fields that all builds of this version have recorded. State of a lower version
    ///   loses only others.
    /// - Throws: `ClusterError`, with `incompatible` if this build must not use the state at all.
    init(
        _ stored: StoredState?,
        of actor: ActorKey,
        fieldsOfVersion: Set<UInt64> = [],
        willSave: Bool = true,
        audit: FieldAudit? = nil
    ) throws {
        self.actor = actor
        guard let stored else {
            let value = Actor()
            self.value = value
            baseline = try Self.encode(value, limit: .max)
            defaults = baseline
            return
        }
        guard stored.version <= Self.version else {
            throw ClusterError.newerState(of: actor, version: stored.version, own: Self.version)
        }
        var form = StoredForm<Actor>()
        var defaults: [UInt8]?
        var baseline: [UInt8] = []
        let value: Actor
        do {
            value = try form.open(stored.bytes, rule: Actor.fieldRule, willRewrite: willSave, audit: audit) {
                let bytes = try Self.encode(Actor(), limit: .max)
                defaults = bytes
                return bytes
            } mayDrop: { field in
                stored.version < Self.version && field?.isRemoved(from: fieldsOfVersion) != false
            } written: { value in
                // A read has the value of a field that `encode(to:)` forgets, so it need not pay for an encoding.
                guard willSave else { return audit == nil ? nil : try value.writtenForRule() }
                baseline = try Self.encode(value, limit: .max)
                return Actor.listsAllRemovedFields ? (value, baseline) : nil
            }
        } catch let error as ClusterError {
            throw error
        } catch {
            throw Self.refusal(actor, error)
        }
        self.form = form
        self.defaults = defaults
        self.baseline = baseline
        self.value = consume value
    }

    /// Like `init`, but refuses an older state whose dropped fields seem renamed. A turn retains them.
    static func withoutRenames(
        _ stored: StoredState,
        of actor: ActorKey,
        recorded: Set<UInt64>,
        willSave: Bool,
        audit: @autoclosure () -> FieldAudit = FieldAudit()
    ) throws
        -> OpenedState
    {
        let audit = stored.version < version ? audit() : nil
        let opened = try OpenedState(stored, of: actor, fieldsOfVersion: recorded, willSave: willSave, audit: audit)
        guard let audit, audit.mayReplaceDropped, !audit.unlisted.isEmpty else { return opened }
        let lost = audit.unlisted.joined(separator: ", ")
        throw unusable(actor, "would lose fields that seem renamed: \(lost)", FieldTexts.remedyForLoss)
    }

    var mayHoldObjects: Bool { form.mayHoldObjects }

    var hasUnread: Bool { form.hasUnread }

    /// Whether the value encodes as it did when it was opened or last saved.
    var isUnchanged: Bool { (try? Self.encode(value, limit: max(DurableLimit.stateBytes, baseline.count))) == baseline }

    /// Like `save`, after `receiveReadOnly`. That method cannot change a value without objects.
    func saveAfterRead() throws -> StoredState? {
        if form.mayHoldObjects || defaults != nil { return try save() }
        hasUncheckedReads = true
        return nil
    }

    /// Returns the state to store, or nil if the value has not changed. After an error, this object must be discarded.
    ///
    /// - Throws: `ClusterError`, with `invalid` if this build cannot decode the new state, or with `incompatible` if
    ///   the change would lose fields of another build.
    func save() throws -> StoredState? {
        hasUncheckedReads = false
        let limit = DurableLimit.stateBytes
        let bytes = try Self.encode(value, limit: max(limit, baseline.count))
        // A default such as `UUID()` would be another one in the next turn. Order counts, because of `shuffled()`.
        let used = defaults.take()
        guard try bytes != baseline || used.map({ try $0 != Self.encode(Actor(), limit: .max) }) == true else {
            return nil
        }
        baseline = bytes
        return try rewritten()
    }

    /// The state to store for the value as it was opened or last saved, with this build's version. Throws like `save`.
    func rewritten() throws -> StoredState {
        let stored: [UInt8]
        do {
            stored = try form.stateBytes(for: baseline)
        } catch StoredForm<Actor>.Problem.undecodable(let error) {
            throw ClusterError(.invalid, "the new state of \(actor) cannot be decoded again: \(error)")
        } catch {
            throw Self.refusal(actor, error)
        }
        return try Actor.state(withBytes: stored)
    }

    private static func encode(_ value: Actor, limit: Int) throws -> [UInt8] {
        try encodeDurable(value, as: "a durable actor's state", limit: limit)
    }

    private static func refusal(_ actor: ActorKey, _ error: any Error) -> ClusterError {
        var cause = error
        switch error as? StoredForm<Actor>.Problem {
        case .renamed(let fields):
            let advice = "Keep a renamed field's stored name with CodingKeys. To remove a field, \(FieldTexts.removal)"
            return unusable(
                actor,
                "lacks fields of this build, and has others that it does not know: \(fields)",
                advice
            )
        case .wouldLose(let fields):
            let advice = "Upgrade this server. To remove a field, \(FieldTexts.removal)"
            return unusable(actor, "has fields that this build does not know and cannot keep: \(fields)", advice)
        case .unlisted(let fields):
            return unusable(actor, FieldTexts.loss(ofUnlisted: fields), FieldTexts.remedy(forUnlisted: fields))
        case .undecodable(let error): cause = error
        case nil: break
        }
        let advice = "Make a new field optional, or read the old form in init(from:)"
        return unusable(actor, "is unreadable for this build: \(cause)", advice)
    }
}

extension DurableBehavior {
    static var fieldRule: FieldRule { FieldRule(removed: removedFields, isComplete: listsAllRemovedFields) }

    /// For `StoredForm.open`. Nil if the rule protects no field that `encode(to:)` leaves out.
    func writtenForRule() throws -> StoredForm<Self>.Written? {
        guard Self.listsAllRemovedFields else { return nil }
        return (self, try encodeDurable(self, as: "a durable actor's state", limit: .max))
    }

    static func state(withBytes bytes: [UInt8]) throws(ClusterError) -> StoredState {
        let limit = DurableLimit.stateBytes
        guard bytes.count <= limit else {
            throw ClusterError(.limit, "a durable actor's state has at most \(limit) bytes. Split the data")
        }
        return StoredState(version: UInt64(clamping: version), bytes: bytes)
    }
}

extension StoredForm where Value: DurableBehavior {
    /// Like `rewrite`. A type that lists all removed fields needs the note, or it would refuse its derived fields.
    mutating func stateBytes(for bytes: [UInt8]) throws -> [UInt8] {
        try rewrite(bytes, limit: Value.listsAllRemovedFields ? .max : DurableLimit.stateBytes)
    }
}

extension ClusterError {
    package static func newerState(of actor: ActorKey, version: UInt64, own: UInt64) -> Self {
        unusable(actor, "has version \(version), and this build has \(own)", "Upgrade this server")
    }
}

private func unusable(_ actor: ActorKey, _ problem: String, _ advice: String) -> ClusterError {
    ClusterError(.incompatible, "the state of \(actor) \(problem). It is kept unchanged. \(advice)")
}
