// The report as one HTML file that needs no other file: tables, bar charts, and the code of each approach.

import Conclave
import Foundation

struct Page {
    let path: String
    private let entries: [Entry]
    /// The source code of each entry, by name.
    private let code: [String: String]

    /// Reads the code, and checks that the page can be written, so that the tour does not fail at its end.
    /// - Throws: `PageError`.
    init(path: String, entries: [Entry]) throws {
        self.path = path
        self.entries = entries
        code = try Dictionary(uniqueKeysWithValues: entries.map { ($0.name, try Self.code(of: $0)) })
        guard let file = fopen(path, "a") else {
            throw PageError(description: "cannot write \(path): \(String(cString: strerror(errno)))")
        }
        fclose(file)
    }

    /// The code without `about`, which the page shows next to it.
    private static func code(of entry: Entry) throws -> String {
        do {
            return try String(contentsOfFile: entry.file, encoding: .utf8)
                .replacing(/[ ]*about: """[\s\S]*?""",\n/, with: "")
        } catch {
            throw PageError(
                description: "cannot read \(entry.file), whose code the page shows. Build the tour again in its folder."
            )
        }
    }

    func write(_ results: Results, _ jobs: Jobs) throws {
        try Data(html(results, jobs).utf8).write(to: URL(filePath: path))
    }

    func html(_ results: Results, _ jobs: Jobs) -> String {
        let sections = Outline.headings.compactMap { heading in
            let chosen = entries.filter { $0.heading == heading.title }
            return chosen.isEmpty ? nil : section(heading.title, chosen, results)
        }
        return """
            <!DOCTYPE html>
            <html lang="en">
            <meta charset="utf-8">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <title>A tour of concurrency</title>
            <style>
            \(Self.style)
            </style>
            <header>
            <h1>A tour of concurrency</h1>
            <p>Each approach does the same three jobs, and each question is answered by a measurement. All numbers are from this \
            machine: \(ActorSystem.processorCount) processors, \(ProcessInfo.processInfo.operatingSystemVersionString.escaped), \
            \(Date.now.formatted(.iso8601.year().month().day())).</p>
            \(contents)
            </header>
            <main>
            \(comparison(results, jobs))
            \(sections.joined(separator: "\n"))
            </main>
            </html>

            """
    }

    /// The tour's headings, with links to what belongs to them.
    private var contents: String {
        let items = Outline.headings.map { heading in
            var links = entries.filter { $0.heading == heading.title }.map { "<a href=\"#\($0.name)\">\($0.name)</a>" }
            if let job = heading.job { links.insert("<a href=\"#job-\(job)\">all approaches: \(job)</a>", at: 0) }
            return links.isEmpty ? "" : "<li><b>\(heading.title)</b> \(links.joined(separator: ", "))</li>"
        }
        return "<nav aria-label=\"Contents\"><ul>\(items.joined())</ul></nav>"
    }

    /// A bar chart for each job, the fastest approach first.
    private func comparison(_ results: Results, _ jobs: Jobs) -> String {
        let charts = Job.allCases.map { job in
            let times = results.times.compactMap { name, times in times[job].map { (name: name, time: $0) } }
                .sorted { $0.time < $1.time }
            let rows = times.map { name, time in
                "<tr><th scope=\"row\"><a href=\"#\(name)\">\(name)</a></th>\(bar(time, times.last?.time))</tr>"
            }
            return """
                <section class="chart" id="job-\(job)"><h3>\(job)</h3><p>\(jobs.description(of: job))</p>
                <table>\(rows.joined())</table></section>
                """
        }
        return results.times.isEmpty
            ? "" : "<h2>The three jobs</h2>\n<div class=\"charts\">\(charts.joined(separator: "\n"))</div>"
    }

    private func section(_ heading: String, _ entries: [Entry], _ results: Results) -> String {
        let parts = entries.map { entry in
            switch entry {
            case .approach(let approach): show(approach, results)
            case .question(let question): show(question, results.findings[question.name])
            }
        }
        return "<h2>\(heading.escaped)</h2>\n\(parts.joined(separator: "\n"))"
    }

    private func show(_ approach: Approach, _ results: Results) -> String {
        let rows = Job.allCases.map { job in
            let slowest = results.times.values.compactMap { $0[job] }.max()
            let time = results.times[approach.name]?[job]
            return "<tr><th scope=\"row\">\(job)</th>\(bar(time, slowest))</tr>"
        }
        return """
            <article class="approach" id="\(approach.name)">
            <div><h3>\(approach.name)</h3><p>\(approach.about.escaped)</p><table>\(rows.joined())</table></div>
            \(codeBlock(approach.name, approach.file))
            </article>
            """
    }

    private func show(_ question: Question, _ finding: Finding?) -> String {
        guard let finding else { return "" }
        let titles = finding.columns.map { "<th scope=\"col\">\($0.escaped)</th>" }
        // Bars compare values of one unit.
        let largest = finding.columns.indices.dropFirst().map { column -> Double? in
            let values = finding.rows.compactMap { $0.values.count >= column ? $0.values[column - 1] : nil }
            guard Set(values.map(\.unit)).count == 1, let largest = values.map(\.amount).max(), largest > 0 else {
                return nil
            }
            return largest
        }
        let rows = finding.rows.map { row in
            let cells = zip(row.values, largest).map { value, largest in
                cell(value.text, share: largest.map { value.amount / $0 })
            }
            return "<tr><th scope=\"row\">\(row.name.escaped)</th>\(cells.joined())</tr>"
        }
        let listing = finding.listing.map { "<pre class=\"listing\" tabindex=\"0\">\($0.escaped)</pre>" }
        return """
            <article class="question" id="\(question.name)">
            <h3>\(question.text.escaped)</h3><p>\(finding.answer.escaped)</p>
            <div class="scroll" tabindex="0"><table><tr>\(titles.joined())</tr>\(rows.joined())</table></div>\(listing ?? "")
            <details><summary>The measurement</summary>\(codeBlock(question.name, question.file))</details>
            </article>
            """
    }

    private func bar(_ time: Duration?, _ longest: Duration?) -> String {
        guard let time, let longest else { return "<td class=\"none\">does not fit</td>" }
        return cell(time.text, share: time / longest)
    }

    /// A number with a bar below it. `share` is the length of the bar, from 0 to 1.
    private func cell(_ text: String, share: Double?) -> String {
        let bar = share.map { share in
            "<span class=\"bar\" style=\"width:\(String(format: "%.1f", 100 * min(1, max(0, share))))%\"></span>"
        }
        return "<td>\(text.escaped)\(bar ?? "")</td>"
    }

    private func codeBlock(_ name: String, _ file: String) -> String {
        """
        <figure><figcaption>\(URL(filePath: file).lastPathComponent)</figcaption>\
        <pre tabindex="0"><code>\((code[name] ?? "").highlighted)</code></pre></figure>
        """
    }
}

struct PageError: Error, CustomStringConvertible {
    var description: String
}

extension Jobs {
    fileprivate func description(of job: Job) -> String {
        switch job {
        case .sum: "The sum of \(number(Double(sum.vector.count))) bytes, on all cores."
        case .transfers:
            "\(number(Double(transfers.count))) transfers between \(number(Double(Transfers.accounts))) accounts."
        case .conversations:
            "\(number(Double(conversations.count))) conversations of \(Conversations.rounds) messages each."
        }
    }
}

extension String {
    fileprivate var escaped: String {
        replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing(">", with: "&gt;")
            .replacing("\"", with: "&quot;")
    }

    /// Swift code as HTML, with marked comments, strings and keywords.
    fileprivate var highlighted: String {
        let token =
            /(?<comment>\/\/[^\n]*)|(?<text>"""[\s\S]*?"""|"(?:\\.|[^"\\\n])*")|(?<keyword>\b(?:actor|as|async|await|case|catch|class|defer|do|else|enum|extension|final|for|func|guard|if|import|in|init|inout|let|mutating|nil|private|protocol|return|self|static|struct|switch|throw|throws|try|var|where|while)\b)/
        var html = ""
        var rest = startIndex
        for match in matches(of: token) {
            let style = match.output.comment != nil ? "c" : match.output.text != nil ? "s" : "k"
            html += String(self[rest..<match.range.lowerBound]).escaped
            html += "<span class=\"\(style)\">\(String(match.output.0).escaped)</span>"
            rest = match.range.upperBound
        }
        return html + String(self[rest...]).escaped
    }
}
