import ConclaveText

/// The texts that errors and findings about lost fields share.
enum FieldTexts {
    static let remedyForLoss =
        "Keep a renamed field's stored name with CodingKeys, or list a removed field in `removedFields`"
    static let remedyForUnlisted =
        "Read and write each field under its stored name (see CodingKeys), or list it in `removedFields`"

    static func loss(ofUnlisted fields: [String]) -> String {
        "would lose fields that this build neither keeps nor lists as removed: \(list(fields))"
    }

    static func list(_ fields: [String]) -> String {
        let shown = fields.prefix(16).map { "'\($0.printable(limitBytes: 130))'" }.joined(separator: ", ")
        return fields.count > 16 ? "\(shown) and \(fields.count - 16) more" : shown
    }
}
