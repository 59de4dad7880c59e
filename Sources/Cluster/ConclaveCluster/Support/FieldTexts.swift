import ConclaveText

/// The texts that errors and findings about lost fields share.
enum FieldTexts {
    static let remedyForLoss =
        "Keep a renamed field's stored name with CodingKeys, or list a removed field in `removedFields`"
    static let removal =
        "raise `version` and list it in `removedFields`, a Set<String> of paths without brackets"
    static let remedyForImport = """
        Check the spelling. If a newer build has exported it, import with that build. To drop a field, remove it \
        from the line, or \(removal)
        """

    /// Shows the type, because an array of that name compiles and has no effect.
    static func remedy(forUnlisted fields: [String]) -> String {
        let paths = fields.prefix(16).map { $0.printable(limitBytes: 130).jsonQuoted }.joined(separator: ", ")
        return "Read and write each field under its stored name (see CodingKeys), or add it to `removedFields`, "
            + "with this type: `static let removedFields: Set<String> = [\(paths)]`"
    }

    static func loss(ofUnlisted fields: [String]) -> String {
        "would lose fields that this build neither keeps nor lists as removed: \(list(fields))"
    }

    static func list(_ fields: [String]) -> String {
        let shown = fields.prefix(16).map { "'\($0.printable(limitBytes: 130))'" }.joined(separator: ", ")
        return fields.count > 16 ? "\(shown) and \(fields.count - 16) more" : shown
    }
}
