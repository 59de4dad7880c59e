import ConclaveText

extension Story {
    private static let (lineLimit, rowHeight, columnWidth, margin) = (200, 28, 200, 90)

    /// An SVG image with a column for each party and a row for each line.
    var sequenceDiagram: String {
        let lines = abridged(to: Self.lineLimit)
        let names = names(in: lines)
        var columns: [String] = []
        for party in lines.flatMap(involved) {
            if let name = names[party], !columns.contains(name) { columns.append(name) }
        }
        func x(_ party: Int) -> Int {
            Self.margin + Self.columnWidth / 2 + Self.columnWidth * (columns.firstIndex { $0 == names[party] } ?? 0)
        }
        func label(_ text: String, x: Int, y: Int, _ style: String) -> String {
            "<text x=\"\(x)\" y=\"\(y)\" class=\"\(style)\">\(text.htmlEscaped)</text>\n"
        }
        let (width, height) = (Self.margin + Self.columnWidth * (columns.count + 3), Self.rowHeight * (lines.count + 2))
        var image = """
            <svg width="\(width)" height="\(height)" role="img" aria-label="Sequence diagram">
            <marker id="tip" markerWidth="8" markerHeight="8" refX="8" refY="4" orient="auto">\
            <path d="M0,0 L8,4 L0,8 z"/></marker>

            """
        for (index, name) in columns.enumerated() {
            let x = Self.margin + Self.columnWidth / 2 + Self.columnWidth * index
            image += label(name, x: x, y: 16, "party") + "<path class=\"life\" d=\"M\(x),24 V\(height)\"/>\n"
        }
        for (index, line) in lines.enumerated() {
            let y = Self.rowHeight * (index + 2)
            if line.kind != .gap { image += label(line.time.secondsText + " s", x: 0, y: y, "time") }
            switch line.kind {
            case .message(let sender, let receiver):
                let (from, to) = (x(sender), x(receiver))
                let way = from == to ? "M\(from),\(y - 8) h-20 v8 h20" : "M\(from),\(y) H\(to)"
                image += "<path class=\"arrow\" d=\"\(way)\"/>\n"
                image += label(line.text, x: min(from, to) + 10, y: y - 5, "message")
            case .event(let party), .turn(let party): image += label(line.text, x: x(party) + 10, y: y, "event")
            case .fault: image += label(sentence(line, names), x: Self.margin, y: y, "fault")
            case .delay, .note, .gap: image += label(sentence(line, names), x: Self.margin, y: y, "event")
            }
        }
        return image + "</svg>"
    }
}
