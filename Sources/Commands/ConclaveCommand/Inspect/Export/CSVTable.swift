import ConclaveCluster
import ConclaveProgram

/// Collects the pages of an export, and writes them as CSV (RFC 4180). Any row may add a column to the header, so the
/// rows wait in memory.
struct CSVTable {
    /// The row limit of Excel and LibreOffice, without the header.
    private static let sheetRows = 1_048_575
    /// The maximum length of a cell in Excel, in units of UTF-16.
    private static let cellLength = 32_767
    /// Ends each waiting cell. No UTF-8 has this byte.
    private static let cellEnd: UInt8 = 0xFF

    private struct Part {
        let columns: [String]
        /// One cell for each row and column.
        var cells: [UInt8] = []
    }

    private let dialect: CSVDialect
    private var parts: [Part] = []
    /// Whether each column has a value.
    private var isUsed: [String: Bool] = [:]
    private var rowCount = 0
    private var untypedRows = 0
    private var longCells = 0
    private var cellsWithFormulas = 0

    init(_ dialect: CSVDialect) { self.dialect = dialect }

    mutating func add(_ page: ExportTable) throws(CommandFailure) {
        var part = Part(columns: page.columns)
        var hasValue = page.columns.map { _ in false }
        for row in page.rows {
            for index in page.columns.indices {
                let cell = index < row.count ? row[index] : .empty
                if cell != .empty { hasValue[index] = true }
                if case .text(let text) = cell, !dialect.isRaw { check(text) }
                part.cells += dialect.bytes(of: cell)
                part.cells.append(Self.cellEnd)
            }
        }
        isUsed.merge(zip(page.columns, hasValue)) { $0 || $1 }
        guard isUsed.count <= ExportTable.columnLimit else {
            throw CommandFailure(code: .errorReply, message: ExportTable.tooManyColumns.description)
        }
        parts.append(part)
        rowCount += page.rows.count
        untypedRows += page.untyped
    }

    private mutating func check(_ text: String) {
        if text.utf16.count > Self.cellLength { longCells += 1 }
        if SheetText.hasFormula(text, after: dialect.otherSeparator) { cellsWithFormulas += 1 }
    }

    var warnings: [String] {
        let wrongReader = "a spreadsheet splits this file at '\(dialect.otherSeparator)'"
        let excessRows = dialect.isRaw ? 0 : rowCount - Self.sheetRows
        let all = [
            (
                cellsWithFormulas,
                "cells have a part that becomes a formula if \(wrongReader). Choose the separator there"
            ),
            (untypedRows, "rows have the stored form, in which a date is a number: this server cannot decode them"),
            (longCells, "cells have more than \(Self.cellLength) characters, which is too long for Excel"),
            (excessRows, "rows do not fit into a sheet of Excel or LibreOffice. Use --where"),
        ]
        return all.filter { $0.0 > 0 }.map { "\($0) \($1)" }
    }

    func write(to write: ([UInt8]) throws(CommandFailure) -> Void) throws(CommandFailure) {
        let header = header
        let mark = dialect.isRaw ? [] : Array("\u{FEFF}".utf8)
        try write(mark + line(header.map { dialect.bytes(of: .text($0))[...] }))
        for part in parts where !part.columns.isEmpty {
            let places = Dictionary(zip(part.columns, 0...)) { first, _ in first }
            let order = header.map { places[$0] }
            let cells = part.cells.split(separator: Self.cellEnd, omittingEmptySubsequences: false).dropLast()
            let starts = stride(from: 0, to: cells.count, by: part.columns.count)
            try write(starts.flatMap { start in line(order.map { place in place.map { cells[start + $0] } ?? [] }) })
        }
    }

    /// The export's own columns, and then the fields by name. A nil struct needs no column beside those of its fields.
    private var header: [String] {
        let own = [ExportTable.keyColumn, ExportTable.changeColumn].filter { isUsed[$0] != nil }
        let fields = isUsed.filter { name, hasValue in
            hasValue || !isUsed.keys.contains { $0.hasPrefix(name + ".") || $0.hasPrefix(name + "[") }
        }
        return own + fields.keys.filter { !own.contains($0) }.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    private func line(_ cells: [ArraySlice<UInt8>]) -> [UInt8] {
        Array(cells.joined(separator: [dialect.separator])) + Array("\r\n".utf8)
    }
}
