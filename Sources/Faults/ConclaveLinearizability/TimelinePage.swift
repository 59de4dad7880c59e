internal import ConclaveText

/// An HTML page without external files, with the styles for timelines.
package struct TimelinePage {
    private let title: String
    private let body: String

    /// `title` is plain text, and `body` is HTML.
    package init(title: String, body: String) {
        self.title = title
        self.body = body
    }

    /// The content, for the body of another page.
    package var section: String { "<h1>\(title.htmlEscaped)</h1>\n\(body)" }

    package var html: String {
        """
        <!DOCTYPE html>
        <html lang="en"><head><meta charset="utf-8"><title>\(title.htmlEscaped)</title>
        <style>
        body { font: 14px/1.5 system-ui, sans-serif; margin: 24px; color: #1c2330; background: #fff; }
        h1 { font-size: 20px; margin: 0 0 8px; } p { max-width: 70em; margin: 6px 0; }
        .red { color: #b3261e; } .timeline { overflow-x: auto; border: 1px solid #d5dae3; margin-top: 14px; }
        text { font: 12px system-ui, sans-serif; fill: #1c2330; } .client { fill: #5a6475; }
        h1, p { overflow-wrap: anywhere; } .label { font-family: ui-monospace, monospace; white-space: pre; }
        .clients { display: flex; margin-top: 14px; } .clients > svg { flex: none; }
        .clients > .timeline { flex: 1; min-width: 0; margin: 0; }
        .at-end { direction: rtl; } .at-end > svg { direction: ltr; display: block; margin-right: auto; }
        .rule { stroke: #eceff4; } .placed { fill: #cfe3fb; stroke: #6b9bd6; }
        .unplaced { fill: #f3f4f7; stroke: #a8b0bf; } .open { fill: #fdf2d0; stroke: #d0a92f; stroke-dasharray: 5 3; }
        .culprit { fill: #f9d0cc; stroke: #b3261e; stroke-width: 2; }
        .legend span { border: 1px solid #a8b0bf; border-radius: 4px; padding: 1px 8px; margin-right: 10px; }
        pre { overflow-x: auto; } details { margin: 14px 0 28px; }
        </style></head><body>
        \(section)
        </body></html>

        """
    }
}
