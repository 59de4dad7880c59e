/// What an operator wants to export.
package struct ExportRequest: Equatable, Sendable {
    package enum Source: Equatable, Sendable {
        /// All states. It writes nothing to the log.
        case copy
        /// All states and a position. The cluster follows the kind from then on.
        case firstLoad
        /// The keys that have changed after this position.
        case changes(after: String)
    }

    package let kind: String
    package var source = Source.copy
    package var filter: KeyFilter?
    /// Whether the pages have cells in place of lines.
    package var isTable = false

    package init(kind: String) { self.kind = kind }
}

/// One answer of an export. The names of the properties are those of the JSON, and must stay.
package struct ExportPage: Codable, Equatable, Sendable {
    /// Lines of JSON. A page may have none while the server prepares the export.
    package var rows: [String] = []
    package var table: ExportTable?
    /// The number of keys in all pages, once it is known.
    package var total: Int?
    package var next: String?
    /// Where a later export can continue. Only the last page has it.
    package var position: String?
}

/// The rows of one page, for a spreadsheet.
package struct ExportTable: Codable, Equatable, Sendable {
    package static let columnLimit = 1000
    package static let keyColumn = "key"
    /// Only an export with a position has it.
    package static let changeColumn = "change"

    /// The other columns are named as fields are in a filter.
    package var columns: [String] = []
    /// A row may end before the last column.
    package var rows: [[ExportCell]] = []
    /// The number of rows that have the stored form, because this server has no type that reads their states.
    package var untyped = 0

    package init(columns: [String] = [], rows: [[ExportCell]] = []) {
        self.columns = columns
        self.rows = rows
    }
}

/// In JSON, it is a string whose first letter names the case.
package enum ExportCell: Codable, Equatable, Sendable {
    case empty
    case text(String)
    /// A number, true or false, as JSON writes it.
    case word(String)
    /// In the form of RFC 3339, in UTC.
    case date(String)

    package init(from decoder: any Decoder) throws {
        let bytes = try String(from: decoder).utf8
        let content = String(decoding: bytes.dropFirst(), as: UTF8.self)
        switch bytes.first {
        case nil: self = .empty
        case UInt8(ascii: "w"): self = .word(content)
        case UInt8(ascii: "d"): self = .date(content)
        default: self = .text(content)
        }
    }

    package func encode(to encoder: any Encoder) throws {
        let text =
            switch self {
            case .empty: ""
            case .text(let text): "t" + text
            case .word(let word): "w" + word
            case .date(let date): "d" + date
            }
        try text.encode(to: encoder)
    }
}
