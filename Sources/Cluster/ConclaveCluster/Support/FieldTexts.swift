import ConclaveText

/// The texts that errors and findings about lost fields share.
enum FieldTexts {
    static let removal =
        "raise `version` and list it in `removedFields`, a Set<String> of paths without brackets"
    static let remedyForRename =
        "Declare these fields again, or keep a renamed field's stored name with CodingKeys. To remove one, \(removal)"
    static let remedyForUnkeepable =
        "Upgrade this server, or read the stored form in init(from:). To remove a field, \(removal)"
    static let remedyForDates = "Keep the stored type, or convert the number in init(from:)"
    static let remedyForVarying = """
        Give the field a constant default, or make it optional and set it in a turn. Or let a turn or a migration \
        store the default
        """
    static let remedyForAltered = """
        Keep the stored type, and decode an enum without a fallback. If the conversion is intended, raise `version` \
        and migrate
        """
    static let remedyForDefaults =
        """
        Restore those values. Or raise `version`, so that each key that has not stored them gets the new ones. If one \
        varies by itself, make its field optional, and set it in a turn
        """
    static let remedyForImport = """
        Check the spelling. If a newer build has exported it, import with that build. To drop a field, remove it \
        from the line, or \(removal)
        """

    /// Shows the type, because an array of that name compiles and has no effect.
    static func remedy(forUnlisted fields: [String]) -> String {
        let paths = fields.prefix(16).map { $0.printable(limitBytes: 130).jsonQuoted }.joined(separator: ", ")
        return "Read and write each field under its stored name (see CodingKeys). Or raise `version`, and add it to "
            + "`removedFields`, with this type: `static let removedFields: Set<String> = [\(paths)]`"
    }

    static func loss(ofUnlisted fields: [String]) -> String {
        "would lose fields that this build neither keeps nor lists as removed: \(list(fields))"
    }

    static func numbersAsDates(_ fields: [String]) -> String {
        "has numbers that this build reads as dates, in seconds since 2001: \(list(fields))"
    }

    static func varying(_ fields: [String]) -> String {
        "lacks fields whose default differs between reads and a turn: \(list(fields))"
    }

    static func altered(_ fields: [String]) -> String {
        "has values that decoding and encoding change, so a turn would overwrite them: \(list(fields))"
    }

    static func changedDefaults(_ fields: [String]) -> String {
        "has other values than in an earlier build of this version: \(list(fields))"
    }

    static func list(_ fields: [String]) -> String {
        let shown = fields.prefix(16).map { "'\($0.printable(limitBytes: 130))'" }.joined(separator: ", ")
        return fields.count > 16 ? "\(shown) and \(fields.count - 16) more" : shown
    }
}
