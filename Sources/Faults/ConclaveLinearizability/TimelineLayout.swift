internal import ConclaveText

/// A text in a monospaced font, in as many lines as it needs. Sizes are in pixels.
struct TimelineLabel {
    private static let cellsPerLine = 48
    /// The common monospaced fonts of 12 px have at most 7.3 px, or 8 px if the browser rounds.
    private static let cellWidth = 8
    private static let lineHeight = 16
    private static let padding = 6

    private var lines = [""]
    private var widestCells = 0

    init(_ text: String) {
        var cells = 0
        for character in text.printable {
            // Other scripts and emoji may come from a wider font.
            let size = character.isASCII ? 1 : 2
            if cells + size > Self.cellsPerLine {
                lines.append("")
                cells = 0
            }
            lines[lines.count - 1].append(character)
            cells += size
            widestCells = max(widestCells, cells)
        }
    }

    var width: Int { widestCells * Self.cellWidth + 2 * Self.padding }
    var height: Int { lines.count * Self.lineHeight + 2 * Self.padding }

    var svg: String {
        let spans = lines.map { "<tspan x=\"\(Self.padding)\" dy=\"\(Self.lineHeight)\">\($0.htmlEscaped)</tspan>" }
        return "<text class=\"label\" y=\"2\">\(spans.joined())</text>"
    }
}

/// Gives each distinct timestamp one column, so far from the others that each bar has space for its label. A client has
/// several rows if its calls overlap.
struct TimelineLayout {
    private static let margin = 12
    private static let narrowestColumn = 46
    private static let gap = 4

    private(set) var rows: [(client: Int, y: Int, height: Int)] = []
    /// The bar of each operation, by its index.
    private(set) var bars: [Int: (x: Int, y: Int, width: Int, label: TimelineLabel)] = [:]
    private(set) var width = 0
    private(set) var height = TimelineLayout.margin

    init<Model>(_ operations: [RecordedOperation<Model>], labels: [Int: TimelineLabel], drawn: [Int], culprit: Int?) {
        let end = culprit.flatMap { operations[$0].returned } ?? .max
        // A return has the column after the invocations of the same time, because those calls are concurrent with it.
        var times: Set<[UInt64]> = []
        for operation in drawn.map({ operations[$0] }) {
            times.insert([operation.invoked, 0])
            if let returned = operation.returned, returned <= end { times.insert([returned, 1]) }
        }
        let sorted = times.sorted { $0.lexicographicallyPrecedes($1) }
        let columns = Dictionary(uniqueKeysWithValues: zip(sorted, 0...))
        var spans: [Int: (first: Int, last: Int)] = [:]
        for index in drawn {
            let last = operations[index].returned.flatMap { columns[[$0, 1]] }
            spans[index] = (columns[[operations[index].invoked, 0]] ?? 0, last ?? columns.count)
        }
        var xs = [Self.gap]
        for column in 1..<columns.count + 1 {
            let needs = spans.filter { $0.value.last == column }.map {
                xs[$0.value.first] + (labels[$0.key]?.width ?? 0)
            }
            xs.append(max(xs[column - 1] + Self.narrowestColumn, (needs.max() ?? 0) + Self.gap))
        }
        width = xs[columns.count] + Self.margin
        for row in Self.rows(of: drawn, operations) {
            let rowHeight = row.compactMap { labels[$0]?.height }.max() ?? 0
            rows.append((operations[row[0]].client, height, rowHeight))
            for index in row {
                guard let span = spans[index], let label = labels[index] else { continue }
                bars[index] = (xs[span.first], height, xs[span.last] - xs[span.first] - Self.gap, label)
            }
            height += rowHeight + 2 * Self.gap
        }
    }

    /// The operations in each row. Rows of the same client are neighbours.
    private static func rows<Model>(of drawn: [Int], _ operations: [RecordedOperation<Model>]) -> [[Int]] {
        var rows: [[Int]] = []
        for index in drawn {
            let free = rows.firstIndex { row in
                let last = operations[row[row.count - 1]]
                return last.client == operations[index].client && last.returned ?? .max < operations[index].invoked
            }
            if let free { rows[free].append(index) } else { rows.append([index]) }
        }
        return rows.sorted { (operations[$0[0]].client, $0[0]) < (operations[$1[0]].client, $1[0]) }
    }
}
