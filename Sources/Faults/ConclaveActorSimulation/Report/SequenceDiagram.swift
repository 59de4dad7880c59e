import ConclaveText

extension Story {
    private static let lineLimit = 200
    private static let rowHeight = 28
    private static let characterWidth = 8
    private static let margin = 90

    /// An SVG image with a column for each participant and a row for each line.
    var sequenceDiagram: String {
        let lines = abridged(to: Self.lineLimit)
        let names = names(in: lines)
        var columns: [String] = []
        for participant in lines.flatMap(involved) {
            if let name = names[participant], !columns.contains(name) { columns.append(name) }
        }
        let columnWidth = max(200, Self.characterWidth * (columns.map(\.count).max() ?? 0))
        func x(_ participant: Int) -> Int {
            Self.margin + columnWidth / 2 + columnWidth * (columns.firstIndex { $0 == names[participant] } ?? 0)
        }
        var width = Self.margin + columnWidth * columns.count
        func label(_ text: String, x: Int, y: Int, _ style: String) -> String {
            if style != "name" { width = max(width, x + Self.characterWidth * text.count) }
            return "<text x=\"\(x)\" y=\"\(y)\" class=\"\(style)\">\(text.htmlEscaped)</text>\n"
        }
        let height = Self.rowHeight * (lines.count + 2)
        var image = """
            <marker id="tip" markerWidth="8" markerHeight="8" refX="8" refY="4" orient="auto">\
            <path d="M0,0 L8,4 L0,8 z"/></marker>

            """
        for (index, name) in columns.enumerated() {
            let x = Self.margin + columnWidth / 2 + columnWidth * index
            image += label(name, x: x, y: 16, "name") + "<path class=\"life\" d=\"M\(x),24 V\(height)\"/>\n"
        }
        var shownTime: Duration?
        for (index, line) in lines.enumerated() {
            let y = Self.rowHeight * (index + 2)
            if line.kind != .gap, exchange(&shownTime, with: line.time) != line.time {
                image += label(line.time.secondsText + " s", x: 0, y: y, "time")
            }
            switch line.kind {
            case .message(let sender, let receiver):
                let from = x(sender)
                let to = x(receiver)
                let path = from == to ? "M\(from),\(y - 8) h-20 v8 h20" : "M\(from),\(y) H\(to)"
                image += "<path class=\"arrow\" d=\"\(path)\"/>\n"
                image += label(line.fullText, x: min(from, to) + 10, y: y - 5, "message")
            case .event(let participant), .turn(let participant):
                image += label(line.fullText, x: x(participant) + 10, y: y, "event")
            case .fault: image += label(sentence(line, names), x: Self.margin, y: y, "fault")
            case .work: image += label(sentence(line, names), x: Self.margin, y: y, "work")
            case .delay, .election, .note, .gap: image += label(sentence(line, names), x: Self.margin, y: y, "event")
            }
        }
        return
            "<svg width=\"\(width)\" height=\"\(height)\" role=\"img\" aria-label=\"Sequence diagram\">\n\(image)</svg>"
    }
}
