import ConclaveClusterState
import ConclaveCoding

extension DurableBehavior {
    /// Nil if this type cannot read the state.
    static func shownState(_ stored: StoredState) -> ShownValue? {
        guard stored.version <= UInt64(clamping: version) else { return nil }
        var form = StoredForm<Self>()
        var hasOtherFields = false
        var lacksFields = false
        let value = try? form.open(stored.bytes, willRewrite: false) {
            // A default such as `UUID()` would look as if it were stored.
            lacksFields = true
            return try encodeDurable(Self(), limit: .max)
        } mayDrop: { _ in
            hasOtherFields = true
            return true
        }
        if (try? value?.refusedFields(unwrittenOf: stored)) != [] { hasOtherFields = true }
        return value.flatMap { ShownValue($0, stored: hasOtherFields || lacksFields ? stored.bytes : nil) }
    }

    static func shownMessage(_ bytes: [UInt8]) -> ShownValue? { ShownValue(bytes, as: Message.self) }
}
