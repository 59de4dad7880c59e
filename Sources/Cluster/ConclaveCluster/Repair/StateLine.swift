import ConclaveClusterState
import ConclaveCoding
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// One line of an export: `{"key":"17","version":0,"revision":"9f…","cluster":"65…","state":{…}}`.
///
/// If the type's JSON would lose anything, `state` is the stored form, and the line also has `kind` and `stored`. That
/// is the stored state in Base64, which an import takes as it is.
///
/// The first and the last of several lines have `"export":"begins"` and `"export":"ends"`. So an import notices a
/// truncated file, and each line is still one key.
struct StateLine: Sendable {
    enum Mark: String { case begins, ends }

    /// Why an export after a position has no state for a key: `{"key":"17","deleted":true}`.
    enum Removal: String, CaseIterable {
        case deleted
        /// The key has changed, and does not match the export's filter.
        case unmatched

        func line(of key: ClusterName, mark: Mark?) -> String {
            #"{"key":\#(key),"\#(rawValue)":true"# + (mark.map { #","export":"\#($0.rawValue)""# } ?? "") + "}"
        }
    }

    /// The last line, if the remaining keys were deleted during the export.
    static let bareEnd = #"{"export":"ends"}"#
    private static let names =
        ["key", "version", "revision", "cluster", "export", "state", "kind", "stored"]
        + Removal.allCases.map(\.rawValue)

    var entry: ImportPart.Entry?
    /// The revision of the state that was exported.
    var revision: String?
    /// The `DurableTable.origin` of the export. A revision means nothing in another cluster.
    var cluster: String?
    var mark: Mark?
    /// The fields of the line that `entry` lacks.
    var droppedFields: [String] = []
    var removed: (key: ClusterName, line: UInt64, removal: Removal)?

    /// With a type, it runs the program's code.
    static func text(
        of state: StoredState,
        _ actor: ActorKey,
        type: (any DurableBehavior.Type)?,
        cluster: String? = nil,
        mark: Mark? = nil
    ) -> String {
        var origin = #""revision":"\#(state.bytes.revisionText)""#
        if let cluster { origin += #","cluster":"\#(cluster)""# }
        if let mark { origin += #","export":"\#(mark.rawValue)""# }
        if let type, let json = type.json(of: state, mustBeExact: true) {
            return #"{"key":\#(actor.key),"version":\#(type.version),\#(origin),"state":\#(DurableRepairs.safe(json))}"#
        }
        // An import compares it with `stored` without a type, so the order must stay.
        let form = (type?.hints(of: [state]) ?? TypeHints()).json(state.bytes, isOrdered: false)
        let head = #"{"key":\#(actor.key),"version":\#(state.version),\#(origin),"state":\#(form)"#
        return head + #","kind":\#(actor.kind),"stored":"\#(Data(state.bytes).base64EncodedString())"}"#
    }

    /// Nil for a blank line. With a type, it runs the program's code.
    static func entry(
        _ bytes: [UInt8],
        line: UInt64,
        of kind: ClusterName,
        type: (any DurableBehavior.Type)?,
        replaces: Bool = false
    ) throws
        -> StateLine?
    {
        guard !bytes.allSatisfy({ $0 == 0x20 || $0 == 0x09 || $0 == 0x0D }) else { return nil }
        let form = #"Each line must be one object, such as {"key":"17","state":{…}}"#
        let tree: JSONTree
        do { tree = try JSONTree(parsing: bytes) } catch { throw ClusterError(error.reason, "\(error). \(form)") }
        if let other = tree.members?.first(where: { !names.contains($0.name) }) {
            throw ClusterError(.invalid, "a line has no field '\(other.name.excerpt)'. \(form)")
        }
        var result = StateLine(revision: tree["revision"]?.string, mark: tree["export"]?.string.flatMap(Mark.init))
        guard result.revision != nil || tree["revision"] == nil, result.mark != nil || tree["export"] == nil else {
            throw ClusterError(.invalid, "'revision' or 'export' is not what an export writes")
        }
        result.cluster = tree["cluster"]?.string
        guard result.cluster != nil || tree["cluster"] == nil else {
            throw ClusterError(.invalid, "'cluster' is not what an export writes")
        }
        if result.mark == .ends, tree.members?.count == 1 { return result }
        guard let text = tree["key"]?.string else { throw ClusterError(.invalid, "no string 'key' is there. \(form)") }
        if let removal = Removal.allCases.first(where: { tree[$0.rawValue] != nil }) {
            guard tree[removal.rawValue]?.text == "true", tree["state"] == nil, tree["stored"] == nil else {
                throw ClusterError(.invalid, "'\(removal.rawValue)' must be true, in a line without a state")
            }
            result.removed = (try ClusterName(text, as: "a key"), line, removal)
            return result
        }
        guard let json = tree["state"] else { throw ClusterError(.invalid, "no 'state' is there. \(form)") }
        let key = try ClusterName(text, as: "a key")
        let version = try tree["version"].map { value in
            guard let number = Double(value.text).flatMap(UInt32.init(exactly:)) else {
                throw ClusterError(.invalid, "'version' must be a whole number, not \(value.text.excerpt)")
            }
            return UInt64(number)
        }
        if let named = tree["kind"], !named.matches(.string(kind.text)) {
            throw ClusterError(.invalid, "the line is of the kind \(named.text.excerpt), not \(kind)")
        }
        if let stored = tree["stored"] {
            let state = try state(stored, shownAs: json, version: version)
            if replaces, let type, type.json(of: state, mustBeExact: false) == nil {
                throw ClusterError(.incompatible, "this server's type cannot read the state, so it may replace none")
            }
            result.entry = ImportPart.Entry(key: key, line: line, state: state)
            return result
        }
        guard let type else {
            throw ClusterError(.notFound, "this server has no type for the kind \(kind). Ask one that hosts it")
        }
        let isOldExport = version != nil && result.revision == nil && tree["kind"] == nil
        let dates: NumericDates = isOldExport ? .withoutText : .refused
        let (state, dropped) = try type.state(importing: json, writer: version, dates: dates)
        result.droppedFields = dropped
        result.entry = ImportPart.Entry(key: key, line: line, state: state)
        return result
    }

    private static func state(_ stored: JSONTree, shownAs json: JSONTree, version: UInt64?) throws -> StoredState {
        guard let bytes = stored.string.flatMap({ Data(base64Encoded: $0) }).map({ [UInt8]($0) }), let version,
            bytes.count <= DurableLimit.stateBytes, let form = storedForm(bytes)
        else { throw ClusterError(.invalid, "'stored' is damaged, or 'version' is missing") }
        guard try JSONTree(parsing: Array(form.utf8)).matches(json) else {
            let advice = "To import an edited state, remove 'stored', and write its dates as text"
            throw ClusterError(.invalid, "'state' differs from 'stored'. \(advice)")
        }
        return StoredState(version: version, bytes: bytes)
    }

    private static func storedForm(_ bytes: [UInt8]) -> String? {
        (try? WireFormat.json(bytes) { $0 }) == nil ? nil : untypedJSON(bytes)
    }
}
