import ConclaveClusterState
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// One state as the cells of a row.
///
/// Each field of a struct has a column, even if it is nil. A list, a dictionary and a case with payloads are JSON in
/// one cell, so that the data does not decide on the columns.
struct StateCells: Sendable {
    /// The column of a state that has no fields.
    private static let wholeState = "state"
    /// Ends the name of a date's second column, because CSV has whole seconds. No field's name has a bare space.
    private static let fractionSuffix = " (nanoseconds)"

    private(set) var cells: [(column: String, cell: ExportCell)] = []
    /// The columns of nil optionals whose values may have fields.
    private(set) var unseen: [String] = []
    private(set) var isTyped = true

    /// Runs the program's code.
    init(of value: some Encodable) throws {
        add(try JSONTree(parsing: Array(TypedJSON.text(of: value).utf8)), ValueShape(value), to: "")
    }

    /// Takes the value that a turn would see, or else the stored form. With a type, it runs the program's code.
    init(_ state: StoredState, of actor: ActorKey, type: (any DurableBehavior.Type)?) throws {
        if let typed = try? type?.cells(of: state, actor) {
            self = typed
            return
        }
        isTyped = false
        let json = (type?.hints(of: [state]) ?? TypeHints()).json(state.bytes)
        add(try JSONTree(parsing: Array(json.utf8)), nil, to: "")
    }

    private mutating func add(_ json: JSONTree, _ outer: ValueShape?, to path: String) {
        let column = path.isEmpty ? Self.wholeState : path
        let shape = outer?.unwrapped
        switch json {
        case .word("null"):
            cells.append((column, .empty))
            if shape?.type == Date?.self { cells.append((column + Self.fractionSuffix, .empty)) }
            if let optional = shape?.type as? any OptionalValue.Type, !optional.isSimple { unseen.append(column) }
        case .word(let word): cells.append((column, .word(word)))
        case .string(let text) where shape?.type == Date.self:
            cells.append((column, .date(text)))
            cells.append((column + Self.fractionSuffix, .word(String(Self.nanoseconds(ofDate: text)))))
        case .string(let text): cells.append((column, .text(text)))
        case .array: cells.append((column, .text(json.text)))
        case .object where shape?.type is any DictionaryValue.Type: cells.append((column, .text(json.text)))
        case .object(let members) where shape?.isEnumCase == true:
            cells.append((column, .text(json.isBareCase ? members[0].name : json.text)))
        // Without a type, this may also be a struct whose only field is empty. Its name is then all that it stores.
        case .object(let members) where shape == nil && !path.isEmpty && json.isBareCase:
            cells.append((column, .text(members[0].name)))
        case .object(let members) where shape == nil && !path.isEmpty && members.isEmpty:
            cells.append((column, .text(json.text)))
        case .object(let members):
            var absent = shape?.fields ?? [:]
            for (name, value) in members { add(value, absent.removeValue(forKey: name), to: Self.path(path, name)) }
            for (name, field) in absent.sorted(by: { $0.key < $1.key }) { add(.null, field, to: Self.path(path, name)) }
        }
    }

    /// - Parameter text: a `Date.exactText`.
    private static func nanoseconds(ofDate text: String) -> Int {
        let digits = String(text.drop { $0 != "." }.dropFirst().prefix { $0.isNumber })
        return Int((digits + "000000000").prefix(9)) ?? 0
    }

    /// The text of a `StatePath`. No two fields get the same one, and none gets that of the export's own columns.
    private static func path(_ outer: String, _ name: String) -> String {
        let isTaken = outer.isEmpty && (name == ExportTable.keyColumn || name == ExportTable.changeColumn)
        let isPlain = !name.isEmpty && name.allSatisfy { $0.isLetter || $0.isNumber || $0 == "_" || $0 == "-" }
        guard isPlain, !isTaken else { return outer + "[" + name.jsonQuoted + "]" }
        return outer.isEmpty ? name : outer + "." + name
    }
}

extension JSONTree {
    /// Whether it has the form of a case without payloads: `{"refunded":{}}`.
    fileprivate var isBareCase: Bool { members?.count == 1 && members?[0].value.members?.isEmpty == true }
}

extension DurableBehavior {
    fileprivate static func cells(of state: StoredState, _ actor: ActorKey) throws -> StateCells {
        try StateCells(of: read(state, of: actor, in: nil))
    }
}

extension ExportTable {
    /// - Throws: with `limit` for too many columns.
    init(naming first: [String], rows: [[(column: String, cell: ExportCell)]]) throws(ClusterError) {
        self.init()
        var places: [String: Int] = [:]
        func place(of column: String) throws(ClusterError) -> Int {
            if let known = places[column] { return known }
            guard places.count < Self.columnLimit else { throw Self.tooManyColumns }
            let place = places.count
            places[column] = place
            return place
        }
        for column in first { _ = try place(of: column) }
        for cells in rows {
            var row = [ExportCell]()
            for (column, cell) in cells {
                let place = try place(of: column)
                row += repeatElement(.empty, count: max(place + 1 - row.count, 0))
                row[place] = cell
            }
            self.rows.append(row)
        }
        columns = places.sorted { $0.value < $1.value }.map(\.key)
    }

    package static let tooManyColumns = ClusterError(
        .limit,
        "a table has at most \(columnLimit) columns. Ask a server that has the kind's type, or export JSON Lines"
    )
}

extension ValueShape {
    /// The value inside optionals and other wrappers. Runs the program's code.
    fileprivate var unwrapped: ValueShape {
        guard type.flatMap(FieldType.init) == nil else { return self }
        expand()
        return wrapped?.unwrapped ?? self
    }

    /// A case is written as one nested container. Runs the program's code.
    fileprivate var isEnumCase: Bool {
        fields.count == 1 && fields.values.allSatisfy { $0.type == nil } && TypeOpening(type).listsKeys
    }
}

private protocol DictionaryValue {}
private protocol OptionalValue { static var isSimple: Bool { get } }

extension Dictionary: DictionaryValue {}
extension Optional: OptionalValue { fileprivate static var isSimple: Bool { FieldType(Wrapped.self) != nil } }
