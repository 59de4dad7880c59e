// The report on the terminal. Prints each name before measuring, so the user sees which part is slow.

import Foundation

final class TextReport {
    private let entryCount: Int
    private var begun = 0

    init(entryCount: Int) { self.entryCount = entryCount }

    func begin(_ entry: Entry) {
        begun += 1
        let text =
            switch entry {
            case .approach(let approach): approach.about
            case .question(let question): question.text
            }
        show("\n[\(begun)/\(entryCount)] \(entry.name)\n\(text.wrapped())\n")
    }

    /// Shows a job's name. `end` completes the line.
    func begin(_ job: Job) { show("  \("\(job)".padded(to: Self.jobWidth))") }

    func end(_ time: Duration?) { show("\((time?.text ?? "-").leftPadded(to: 10))\n") }

    func show(_ finding: Finding) {
        let rows = finding.rows.map { [$0.name] + $0.values.map(\.text) }
        show("\(table([finding.columns] + rows))\n")
        if let listing = finding.listing { show("\n\(listing)\n") }
        show("\n\(finding.answer.wrapped())\n")
    }

    /// Compares the approaches, if there are several.
    func summarize(_ results: Results, of entries: [Entry]) {
        let names = entries.map(\.name).filter { results.times[$0] != nil }
        guard names.count > 1 else { return }
        let rows = names.map { name in [name] + Job.allCases.map { results.times[name]?[$0]?.text ?? "-" } }
        show("\nAll approaches:\n\(table([[""] + Job.allCases.map { "\($0)" }] + rows))\n")
    }

    private func table(_ rows: [[String]]) -> String {
        let columns = rows.map(\.count).max() ?? 0
        let widths = (0..<columns).map { column in rows.map { $0.count > column ? $0[column].count : 0 }.max() ?? 0 }
        return rows.map { row in
            row.enumerated().map { column, text in
                column == 0 ? "  \(text.padded(to: widths[0]))" : "  \(text.leftPadded(to: widths[column]))"
            }
            .joined()
        }
        .joined(separator: "\n")
    }

    /// Writes at once, also to a pipe.
    func show(_ text: String) { FileHandle.standardOutput.write(Data(text.utf8)) }

    private static let jobWidth = Job.allCases.map { "\($0)".count }.max() ?? 0
}

extension String {
    func padded(to width: Int) -> String { self + String(repeating: " ", count: max(0, width - count)) }
    func leftPadded(to width: Int) -> String { String(repeating: " ", count: max(0, width - count)) + self }

    /// The text in lines of at most `width` characters, if no word is longer.
    func wrapped(to width: Int = 100) -> String {
        var lines = [""]
        for word in split(separator: " ") {
            if lines[lines.count - 1].isEmpty {
                lines[lines.count - 1] += word
            } else if lines[lines.count - 1].count + 1 + word.count <= width {
                lines[lines.count - 1] += " \(word)"
            } else {
                lines.append(String(word))
            }
        }
        return lines.joined(separator: "\n")
    }
}
