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
        var places: [Int: (place: Int, state: String)] = [:]
        var state = model.initialState
        for (place, index) in order.enumerated() {
            _ = model.apply(operations[index].call, to: &state)
            if index >= omitted { places[index] = (place + 1, abridged(state)) }
        }
        let labels = Dictionary(uniqueKeysWithValues: drawn.map { ($0, label(of: $0, place: places[$0]?.place)) })
        let layout = TimelineLayout(operations, labels: labels, drawn: drawn, culprit: culprit)
        return TimelinePage(
            title: "\(culprit == nil ? "Linearizable" : "Not linearizable"): \(key)",
            body: summary(state) + (omitted > 0 ? "<p>\(omitted) earlier operations are not drawn.</p>\n" : "\n")
                + figure(drawn.map { bar($0, layout, places[$0]) }.joined(), layout)
        )
    }

    private func label(of index: Int, place: Int?) -> TimelineLabel {
        let operation = operations[index]
        let text =
            (model as? any RecordableModel)?.label(of: operation).map { abridged($0) }
            ?? "\(abridged(operation.call)) = \(operation.answer.map { abridged($0) } ?? "?")"
        return TimelineLabel((place.map { "\($0). " } ?? "") + text)
    }

    private func bar(_ index: Int, _ layout: TimelineLayout, _ placed: (place: Int, state: String)?) -> String {
        let operation = operations[index]
        guard let bar = layout.bars[index] else { return "" }
        let answer = operation.answer.map { abridged($0) }
        let style = index == culprit ? "culprit" : answer == nil ? "open" : placed == nil ? "unplaced" : "placed"
        let after =
            placed.map { "\nplace \($0.place) in the order, state after it: \($0.state)" } ?? "\nno place in the order"
        let span = "\(operation.invoked) to \(operation.returned.map { "\($0)" } ?? "?")"
        let tip = "client \(operation.client), \(span)\n\(abridged(operation.call)) = \(answer ?? "unknown")\(after)"
        return """
            <svg x="\(bar.x)" y="\(bar.y)" width="\(bar.width)" height="\(bar.label.height)">\
            <title>\(tip.htmlEscaped)</title><rect class="\(style)" width="100%" height="100%" rx="4"/>\
            \(bar.label.svg)</svg>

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

    /// The names of the clients stay in place while the bars scroll. A violation's page opens at its end.
    private func figure(_ bars: String, _ layout: TimelineLayout) -> String {
        let names = layout.rows.map { TimelineLabel("client \($0.client)") }
        var clients = ""
        var rules = ""
        for (row, name) in zip(layout.rows, names) {
            let y = row.y + row.height + 4
            clients += "<svg y=\"\(row.y)\">\(name.svg)</svg>"
            rules += "<line class=\"rule\" x1=\"0\" x2=\"\(layout.width)\" y1=\"\(y)\" y2=\"\(y)\"/>\n"
        }
        return """
            <p class="legend"><span style="background:#f9d0cc">cannot be explained</span>\
            <span style="background:#cfe3fb">placed, with its place in the order</span>\
            <span style="background:#f3f4f7">answered, not placed</span>\
            <span style="background:#fdf2d0">outcome unknown</span> Point at a bar for its times and the state after it.</p>
            <div class="clients"><svg width="\(names.map(\.width).max() ?? 0)" height="\(layout.height)">\(clients)</svg>
            <div class="timeline\(culprit == nil ? "" : " at-end")">\
            <svg width="\(layout.width)" height="\(layout.height)" xmlns="http://www.w3.org/2000/svg">
            \(rules)\(bars)</svg></div></div>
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
