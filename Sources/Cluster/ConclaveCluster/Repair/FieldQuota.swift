/// Decides which changes of fields a plan lists: the first 100 of each source, and the first change of each field.
///
/// The changes of one field, or of the elements of one list, therefore do not hide the change of another field.
struct FieldQuota: Codable, Sendable {
    /// Why a field changes. Only a forced import undoes turns.
    enum Source: String { case edit, undoneTurn, editOrUndoneTurn }

    private static let fieldLimit = 500

    private var changes: [String: Int] = [:]
    /// Whether a field is listed, by a digest of the source and the field.
    private var listedFields: [String: Bool] = [:]

    mutating func admits(_ path: String, from source: Source) -> Bool {
        changes[source.rawValue, default: 0] += 1
        let field = (Array(source.rawValue.utf8) + Self.withoutIndexes(path)).revisionText
        let isNew = listedFields.count < Self.fieldLimit && listedFields.updateValue(true, forKey: field) == nil
        return isNew || changes[source.rawValue, default: 0] <= DurableRepairs.Plan.stepLimit
    }

    private static func withoutIndexes(_ path: String) -> [UInt8] {
        var bytes: [UInt8] = []
        for byte in path.utf8 {
            let isDigit = (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
            if !isDigit || bytes.last != UInt8(ascii: "[") { bytes.append(byte) }
        }
        return bytes
    }
}
