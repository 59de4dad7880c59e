/// Decides what becomes of a stored field that a build does not read. Each path that opens or replaces a state asks it.
package struct FieldRule {
    enum Action {
        /// Another build uses the field. A change that cannot keep it is refused.
        case keep
        /// The field seems replaced by mistake. It stays stored where that is possible, and never prevents a change.
        case retain
        case drop
        case refuse
    }

    struct Field {
        /// Such as `items.note`.
        let name: String
        /// Whether this build may remove it, as after a raise of the version.
        var isRemovable = true
        /// Whether this build writes a value of its own there.
        var isOverwritten = false
        /// Whether an earlier change has retained it.
        var wasRetained = false
        var isNil = false
    }

    /// Ends the name of a retained value if the build uses the original name. It is stored, so it must never change.
    static var retainedSuffix: String { "~old" }

    private let removed: Set<String>
    private let isComplete: Bool

    /// - Parameter isComplete: Whether no field may be lost that `removed` lacks.
    package init(removed: Set<String> = [], isComplete: Bool = false) {
        self.removed = removed
        self.isComplete = isComplete
    }

    /// - Parameter seemsReplaced: Whether the value also lacks a field, or the type has caught the error of one.
    func action(for field: Field, seemsReplaced: Bool) -> Action {
        guard field.isRemovable || field.isOverwritten || field.wasRetained else { return .keep }
        if field.isNil || lists(field.name) { return .drop }
        if isComplete { return .refuse }
        return !field.isOverwritten && (field.wasRetained || seemsReplaced) ? .retain : .drop
    }

    /// Whether a change that cannot keep this field is refused.
    package func refusesLoss(of name: String) -> Bool {
        action(for: Field(name: name), seemsReplaced: false) == .refuse
    }

    func lists(_ name: String) -> Bool {
        removed.contains(name)
            || (name.hasSuffix(Self.retainedSuffix)
                && removed.contains(String(name.dropLast(Self.retainedSuffix.count))))
    }
}
