internal import ConclaveText

extension LinearizabilityViolation {
    /// The maximum number of operations drawn; the page reports how many earlier ones it omits.
    public static var timelineLimit: Int { 150 }

    /// An HTML page without external files. Each row is a client, and each operation a bar from its invocation to its
    /// return. The bar that cannot be explained is red. The others show their place in an order that explains them.
    /// Timestamps are evenly spaced, not drawn to scale, so that short bars are readable.
    public var timelineHTML: String { timeline.page.html }
}

/// Draws the operations of one key. See `LinearizabilityViolation` for the properties.
struct KeyTimeline<Model: SequentialModel> {
    let key: String
    let operations: [RecordedOperation<Model>]
    /// Nil if `order` explains all operations.
    let culprit: Int?
    let order: [Int]
    let model: Model

    var page: TimelinePage {
        var drawn = Array(operations.indices.suffix(LinearizabilityViolation<Model>.timelineLimit))
        // The culprit may have been invoked long before it returned.
        if let culprit, culprit < drawn[0] { drawn[0] = culprit }
        let omitted = operations.count - drawn.count
        let layout = TimelineLayout(operations, drawn: drawn, culprit: culprit)
        var places: [Int: (place: Int, state: String)] = [:]
        var state = model.initialState
        for (place, index) in order.enumerated() {
            _ = model.apply(operations[index].call, to: &state)
            if index >= omitted { places[index] = (place + 1, abridged(state)) }
        }
        var drawing = ""
        for (row, client) in layout.clients.enumerated() {
            let y = TimelineLayout.top + row * TimelineLayout.rowHeight
            drawing += "<text class=\"client\" x=\"8\" y=\"\(y + 19)\">client \(client)</text>"
            drawing += "<line class=\"rule\" x1=\"0\" x2=\"\(layout.width)\" y1=\"\(y + 34)\" y2=\"\(y + 34)\"/>\n"
        }
        for index in drawn { drawing += bar(index, layout, places[index]) }
        return TimelinePage(
            title: "\(culprit == nil ? "Linearizable" : "Not linearizable"): \(key)",
            body: summary(state) + (omitted > 0 ? "<p>\(omitted) earlier operations are not drawn.</p>\n" : "\n")
                + Self.figure(drawing, width: layout.width, height: layout.height)
        )
    }

    private func bar(_ index: Int, _ layout: TimelineLayout, _ placed: (place: Int, state: String)?) -> String {
        let operation = operations[index]
        let (x, y, width) = layout.place(index, operation)
        let (answer, isOpen): (String, Bool) =
            switch operation.outcome {
            case .answered(let answer, _): (abridged(answer), false)
            case .unknown, .failed: ("unknown", true)
            }
        let style = index == culprit ? "culprit" : isOpen ? "open" : placed == nil ? "unplaced" : "placed"
        let number = placed.map { "\($0.place). " } ?? ""
        let after =
            placed.map { "\nplace \($0.place) in the order, state after it: \($0.state)" } ?? "\nno place in the order"
        let span = "\(operation.invoked) to \(operation.returned.map { "\($0)" } ?? "?")"
        let tip = "client \(operation.client), \(span)\n\(abridged(operation.call)) = \(answer)\(after)"
        let short = (model as? any RecordableModel)?.label(of: operation)
        let label = number + abridged(short ?? "\(operation.call) = \(isOpen ? "?" : answer)")
        return """
            <svg x="\(x)" y="\(y)" width="\(width)" height="28"><title>\(tip.htmlEscaped)</title>\
            <rect class="\(style)" width="100%" height="100%" rx="4"/>\
            <text x="6" y="18">\(label.htmlEscaped)</text></svg>

            """
    }

    private func summary(_ state: Model.State) -> String {
        guard let culprit = culprit.map({ operations[$0] }) else {
            return "<p>This key has the most unknown outcomes. The numbers show an order that explains its answers.</p>"
        }
        var text =
            "<p>For the key <b>\(key.htmlEscaped)</b>, no order of its first \(operations.count) operations explains "
        text += "the <b class=\"red\">red</b> one: client \(culprit.client), "
        text += "<code>\(abridged(culprit.call).htmlEscaped)</code>. "
        text += "The numbers show an order that explains everything before it returned. "
        text += "It places \(order.count) operations and ends in "
        text += "<code>\(abridged(state).htmlEscaped)</code>.</p>"
        return text
    }

    private static func figure(_ drawing: String, width: Int, height: Int) -> String {
        """
        <p class="legend"><span style="background:#f9d0cc">cannot be explained</span>\
        <span style="background:#cfe3fb">placed, with its place in the order</span>\
        <span style="background:#f3f4f7">answered, not placed</span>\
        <span style="background:#fdf2d0">outcome unknown</span> Point at a bar for its times and the state after it.</p>
        <div class="timeline"><svg width="\(width)" height="\(height)" xmlns="http://www.w3.org/2000/svg">
        \(drawing)</svg></div>
        """
    }
}

extension RecordableModel {
    /// The call and its answer in the short words of a history file.
    fileprivate func label<Model>(of operation: RecordedOperation<Model>) -> String? {
        guard let operation = operation as? RecordedOperation<Self> else { return nil }
        let call = Self.text(of: operation.call)
        guard case .answered(let answer, _) = operation.outcome else { return "\(call) = ?" }
        return "\(call) = \(Self.text(of: answer))"
    }
}

/// Gives each distinct timestamp one column. A client has several rows if its calls overlap.
private struct TimelineLayout {
    static let top = 12
    static let rowHeight = 36
    private static let left = 90
    private static let columnWidth = 46

    let clients: [Int]
    private var columns: [UInt64: Int] = [:]
    private var rows: [Int: Int] = [:]

    init<Model>(_ operations: [RecordedOperation<Model>], drawn: [Int], culprit: Int?) {
        let end = culprit.flatMap { operations[$0].returned } ?? .max
        var times: Set<UInt64> = []
        var rowClients: [Int] = []
        var rowEnds: [UInt64] = []
        for index in drawn {
            let operation = operations[index]
            times.insert(operation.invoked)
            if let returned = operation.returned { times.insert(min(returned, end)) }
            let free = rowClients.indices.first {
                rowClients[$0] == operation.client && rowEnds[$0] <= operation.invoked
            }
            let row = free ?? rowClients.count
            if free == nil {
                rowClients.append(operation.client)
                rowEnds.append(0)
            }
            rowEnds[row] = operation.returned ?? .max
            rows[index] = row
        }
        // Rows of the same client are neighbours.
        let sorted = rowClients.indices.sorted { (rowClients[$0], $0) < (rowClients[$1], $1) }
        var positions = Array(repeating: 0, count: sorted.count)
        for (position, row) in sorted.enumerated() { positions[row] = position }
        rows = rows.mapValues { positions[$0] }
        clients = sorted.map { rowClients[$0] }
        for (column, time) in times.sorted().enumerated() { columns[time] = column }
    }

    var width: Int { Self.left + (columns.count + 3) * Self.columnWidth }
    var height: Int { Self.top + clients.count * Self.rowHeight + 8 }

    func place<Model>(_ index: Int, _ operation: RecordedOperation<Model>) -> (x: Int, y: Int, width: Int) {
        let start = columns[operation.invoked] ?? 0
        let end = operation.returned.flatMap { columns[$0] } ?? columns.count + 1
        return (
            Self.left + start * Self.columnWidth,
            Self.top + (rows[index] ?? 0) * Self.rowHeight,
            max(end - start, 1) * Self.columnWidth - 4
        )
    }
}
