import ConclaveClusterState
import ConclaveCoding

extension DurableBehavior {
    /// Nil if this type cannot read the state.
    static func shownState(_ stored: StoredState) -> ShownValue? {
        guard stored.version <= UInt64(clamping: version) else { return nil }
        var form = StoredForm<Self>()
        var hasOtherFields = false
        var lacksFields = false
        let audit = listsAllRemovedFields ? FieldAudit() : nil
        let value = try? form.open(stored.bytes, willRewrite: false, audit: audit) {
            // A default such as `UUID()` would look as if it were stored.
            lacksFields = true
            return try encodeDurable(Self(), limit: .max)
        } mayDrop: { _ in
            hasOtherFields = true
            return true
        } written: {
            try $0.writtenForRule()
        }
        if audit?.unwritten.contains(where: fieldRule.refusesLoss) == true { hasOtherFields = true }
        return value.flatMap { ShownValue($0, stored: hasOtherFields || lacksFields ? stored.bytes : nil) }
    }

    static func shownMessage(_ bytes: [UInt8]) -> ShownValue? { ShownValue(bytes, as: Message.self) }
}
