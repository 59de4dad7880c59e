import ConclaveClusterState
import ConclaveCoding

/// How one stored value differs from this build's type. The code of turns and jobs decides, and this explains it.
struct TypeDifference: Sendable {
    enum Severity {
        case note
        /// A server starts with it, but a test reports it as a problem.
        case doubt
        case problem
    }

    let effect: TypeReport.Effect
    let severity: Severity
    var fields: [String] = []
    /// Follows "the state of KIND KEY".
    let cause: String
    let remedy: String
}

// MARK: Values

// All of these run the program's code.
extension TypeDifference {
    /// - Parameter fieldsOfVersion: see `DurableBehavior.fieldsOnceHosted`.
    static func all<Actor: DurableBehavior>(
        in stored: StoredState,
        of actor: ActorKey,
        as type: Actor.Type,
        fieldsOfVersion: Set<UInt64>,
        audit: FieldAudit
    ) -> [Self] {
        let value: Actor
        do {
            value = try OpenedState<Actor>(
                stored,
                of: actor,
                fieldsOfVersion: fieldsOfVersion,
                willSave: false,
                audit: audit
            ).value
        } catch {
            if stored.version > UInt64(clamping: Actor.version) { return [higher(stored.version, than: Actor.version)] }
            if !audit.refused.isEmpty { return [unlisted(audit.refused)] }
            return [audit.unknown.isEmpty ? unreadable(audit, error) : renamed(audit)]
        }
        guard audit.canKeepUnknown else { return [unkeepable(audit)] }
        var found: [Self] = []
        if !audit.unlisted.isEmpty { found.append(dropped(audit.unlisted, audit)) }
        if !audit.unknown.isEmpty { found.append(kept(audit)) }
        if !audit.retained.isEmpty { found.append(retained(audit.retained)) }
        // Only a type with the declaration fails its checks for these differences.
        let severity: Severity = Actor.listsAllRemovedFields ? .problem : .note
        if !audit.numbersAsDates.isEmpty { found.append(numbersAsDates(audit.numbersAsDates, severity)) }
        do {
            let fields = try audit.varyingDefaults(of: value) {
                try Actor.read(stored, of: actor, recorded: fieldsOfVersion)
            }
            if !fields.isEmpty { found.append(varying(fields, severity)) }
        } catch {
            let cause = "has defaults that cannot be compared: \(error)"
            found.append(Self(effect: .unchecked, severity: .note, cause: cause, remedy: "Correct the type's coding"))
        }
        return found
    }

    /// For a stored message, or the input of a job.
    static func all(in bytes: [UInt8], as type: (some Codable).Type) -> [Self] {
        let audit = FieldAudit()
        do {
            _ = try WireFormat.decodeWhole(
                type,
                from: bytes,
                context: nil,
                encodingContext: IgnoredReplies(),
                audit: audit
            )
        } catch {
            guard !audit.unknown.isEmpty else { return [unreadable(audit, error)] }
            let cause = "is refused, because it sets fields that this build does not know: \(list(audit.unknown))"
            let remedy = "Keep each field and its stored name until no stored message or job has it"
            return [Self(effect: .refused, severity: .problem, fields: audit.unknown, cause: cause, remedy: remedy)]
        }
        guard !audit.dropped.isEmpty else { return [] }
        let cause = "loses fields whose error init(from:) catches: \(list(audit.dropped))"
        let remedy = "Read their old form in init(from:)"
        return [Self(effect: .dropped, severity: .doubt, fields: audit.dropped, cause: cause, remedy: remedy)]
    }
}

extension DurableBehavior {
    /// Compares a state or a stored message with this build's type.
    static func differences(in value: StoredValue, fieldsOfVersion: Set<UInt64>, audit: FieldAudit = FieldAudit())
        -> [TypeDifference]
    {
        guard let state = value.state else { return TypeDifference.all(in: value.bytes, as: Message.self) }
        return TypeDifference.all(in: state, of: value.actor, as: self, fieldsOfVersion: fieldsOfVersion, audit: audit)
    }

    /// What a turn would change in a state without its handler. It encodes the state.
    ///
    /// - Parameter found: the result of `differences`, which has filled `audit`.
    static func changedValues(in value: StoredValue, after found: [TypeDifference], _ audit: FieldAudit)
        -> TypeDifference?
    {
        guard let state = value.state, !found.contains(where: { $0.effect == .refused }) else { return nil }
        do {
            let changed = try audit.changedByEncoding(includesConverted: state.version == UInt64(clamping: version))
            let fields = changed.filter { !removedFields.contains($0) }
            return fields.isEmpty ? nil : .changed(fields)
        } catch {
            return .uncompared("encoding fails: \(error)")
        }
    }

    /// The fields that a turn of this build must not drop, given those that the cluster has recorded for its version.
    ///
    /// A first scan adds only fields that this build reads, so it need not have run.
    static func fieldsOnceHosted(_ recorded: [UInt64: Set<UInt64>]) -> Set<UInt64> {
        recorded[UInt64(clamping: version), default: []].union(declaredFields(of: Self.self))
    }
}

// MARK: Words

extension TypeDifference {
    static let trap = Self(
        effect: .refused,
        severity: .problem,
        cause: "traps when this build decodes it, so the check of its kind has ended",
        remedy: "Let init(from:) read this value, or throw an error"
    )

    static let unnamed = Self(
        effect: .unchecked,
        severity: .doubt,
        cause: "is stored, and the check has no type for its kind",
        remedy: "Pass that type, or remove the kind with 'conclave inspect remove'"
    )

    static let beyondLimit = Self(
        effect: .unchecked,
        severity: .note,
        cause: "is not checked, because its kind has too many different forms",
        remedy: "Check a backup with TypeReport(checking:jobs:jobInputs:against:)"
    )

    static func uncompared(_ reason: String) -> Self {
        let cause = "is not checked for changed values, because \(reason)"
        return Self(effect: .unchecked, severity: .note, cause: cause, remedy: "Correct encode(to:)")
    }

    /// Never a problem: the change may be intended.
    fileprivate static func changed(_ fields: [String]) -> Self {
        let cause = "has values that decoding and encoding change, so its next change overwrites them: \(list(fields))"
        let remedy = """
            Keep the stored type, and decode an enum without a fallback. If the conversion is intended, raise \
            `version` and migrate
            """
        return Self(effect: .altered, severity: .note, fields: fields, cause: cause, remedy: remedy)
    }

    private static func higher(_ stored: UInt64, than own: Int) -> Self {
        let cause = "is refused, because it has version \(stored), and this build has \(own)"
        let remedy = "Deploy a build with version \(stored) or higher. A raised version cannot be rolled back"
        return Self(effect: .refused, severity: .problem, cause: cause, remedy: remedy)
    }

    private static func unreadable(_ audit: FieldAudit, _ error: any Error) -> Self {
        var cause = "is refused, because this build cannot decode it: \(audit.mismatch?.cause ?? "\(error)")"
        var remedy = "Keep the stored type or enum case, or read the stored form in init(from:)"
        if let neighbours = audit.mismatch?.neighbours {
            if !neighbours.isEmpty { cause += ". The stored fields there are \(list(neighbours.sorted()))" }
            remedy = "Make a new field optional, or keep a renamed field's stored name with CodingKeys"
        }
        let fields = audit.mismatch?.field.map { [$0] } ?? []
        return Self(effect: .refused, severity: .problem, fields: fields, cause: cause, remedy: remedy)
    }

    private static func renamed(_ audit: FieldAudit) -> Self {
        let cause =
            "is refused, because a field seems renamed: it has \(list(audit.unknown)), and lacks \(lacking(audit))"
        let remedy = "Keep a renamed field's stored name with CodingKeys. To remove a field, \(FieldTexts.removal)"
        return Self(effect: .refused, severity: .problem, fields: audit.unknown, cause: cause, remedy: remedy)
    }

    private static func unkeepable(_ audit: FieldAudit) -> Self {
        let cause = "cannot be changed, because this build neither reads nor can keep \(list(audit.unknown))"
        let remedy = "Read the stored form in init(from:). To remove a field, \(FieldTexts.removal)"
        return Self(effect: .refused, severity: .problem, fields: audit.unknown, cause: cause, remedy: remedy)
    }

    private static func dropped(_ fields: [String], _ audit: FieldAudit) -> Self {
        var cause = "loses \(list(fields)) at its next change, because it has a lower version"
        if !audit.defaulted.isEmpty { cause += ". It gets the default of \(list(audit.defaulted))" }
        if audit.mayReplaceDropped { cause += ". Where it can, a turn retains the old values for a corrected build" }
        return Self(
            effect: .dropped,
            severity: audit.mayReplaceDropped ? .problem : .doubt,
            fields: fields,
            cause: cause,
            remedy: FieldTexts.remedyForLoss
        )
    }

    private static func unlisted(_ fields: [String]) -> Self {
        let cause = "is refused, because it \(FieldTexts.loss(ofUnlisted: fields))"
        return Self(
            effect: .refused,
            severity: .problem,
            fields: fields,
            cause: cause,
            remedy: FieldTexts.remedy(forUnlisted: fields)
        )
    }

    private static func retained(_ fields: [String]) -> Self {
        let cause = "retains the old values of fields that seem replaced: \(list(fields))"
        return Self(
            effect: .kept,
            severity: .note,
            fields: fields,
            cause: cause,
            remedy: FieldTexts.remedy(forUnlisted: fields)
        )
    }

    private static func numbersAsDates(_ fields: [String], _ severity: Severity) -> Self {
        let cause = "has numbers that this build reads as dates, in seconds since 2001: \(list(fields))"
        let remedy = "Keep the stored type, or convert the number in init(from:)"
        return Self(effect: .altered, severity: severity, fields: fields, cause: cause, remedy: remedy)
    }

    private static func varying(_ fields: [String], _ severity: Severity) -> Self {
        let cause = "lacks fields whose default differs between reads, the feed and a turn: \(list(fields))"
        let remedy = "Give the field a constant default, or make it optional and set it in a turn"
        return Self(effect: .altered, severity: severity, fields: fields, cause: cause, remedy: remedy)
    }

    private static func kept(_ audit: FieldAudit) -> Self {
        var cause = "has fields that this build does not know, and keeps: \(list(audit.unknown))"
        if audit.hasUnknownInElements { cause += ". A turn that changes such an element of a list or set is refused" }
        return Self(
            effect: .kept,
            severity: audit.hasUnknownInElements ? .doubt : .note,
            fields: audit.unknown,
            cause: cause,
            remedy: "That is normal for an older build. To remove a field, \(FieldTexts.removal)"
        )
    }

    private static func lacking(_ audit: FieldAudit) -> String {
        audit.defaulted.isEmpty ? "an optional field of this build" : list(audit.defaulted)
    }

    private static func list(_ fields: [String]) -> String { FieldTexts.list(fields) }
}
