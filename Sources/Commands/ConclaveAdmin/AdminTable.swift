import ConclaveProgram
import ConclaveText

/// The output of an admin command: aligned columns for people, or one JSON object per row for programs.
package struct AdminTable {
    private let columns: [String]
    private let rows: [[String]]

    package init(_ columns: [String], _ rows: [[String]]) {
        self.columns = columns
        self.rows = rows
    }

    func output(json: Bool) -> String { json ? jsonLines : text }

    /// A line of titles, then the rows. Columns are two spaces apart.
    package var text: String {
        let rows = rows.map { $0.map(\.visible) }
        let widths = columns.indices.map { place in ([columns] + rows).map { $0[place].count }.max() ?? 0 }
        return ([columns.map { $0.uppercased() }] + rows).map { row in
            var line = ""
            for place in row.indices.dropLast() { line += padded(row[place], to: widths[place] + 2) }
            line += row.last ?? ""
            while line.hasSuffix(" ") { line.removeLast() }
            return line + "\n"
        }.joined()
    }

    /// Numbers and Booleans are not quoted. Empty values are left out.
    var jsonLines: String {
        rows.map { row in
            var line = JSONLine()
            for (name, value) in zip(columns, row) where !value.isEmpty {
                let name = name.replacing(" ", with: "_")
                if ["hash", "incarnation", "encrypted_to", "file"].contains(name) {
                    line.add(name, value)
                } else if let number = Int64(value) {
                    line.add(name, number)
                } else if let flag = Bool(value) {
                    line.add(name, flag)
                } else {
                    line.add(name, value)
                }
            }
            return line.text + "\n"
        }.joined()
    }
}
