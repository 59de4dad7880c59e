// The order of the tour: its headings, and the approaches and questions under each.

/// Something that the tour can run by its name.
enum Entry: Sendable {
    case approach(Approach)
    case question(Question)

    var name: String {
        switch self {
        case .approach(let approach): approach.name
        case .question(let question): question.name
        }
    }

    var heading: String {
        switch self {
        case .approach(let approach): approach.heading
        case .question(let question): question.heading
        }
    }

    var file: String {
        switch self {
        case .approach(let approach): approach.file
        case .question(let question): question.file
        }
    }

    /// One line about it.
    var title: String {
        switch self {
        case .approach(let approach): String(approach.about.prefix { $0 != "." }) + "."
        case .question(let question): question.text
        }
    }
}

enum Outline {
    /// Problems first, then approaches. If a heading has a job, every approach that does the job belongs to it.
    static let headings: [(title: String, job: Job?)] = [
        ("One computation on many cores", .sum),
        ("Sharing out jobs", nil),
        ("Many open connections", .conversations),
        ("Locks and waiting", .transfers),
        ("Processes", nil),
        ("Kernel threads", nil),
        ("Lightweight tasks", nil),
        ("Transactions and atoms", nil),
        ("Actors", nil),
        ("Agents", nil),
        ("Callbacks", nil),
        ("Promises", nil),
        ("Async functions", nil),
        ("Channels", nil),
    ]

    /// All approaches and questions, in the order of the tour.
    static let entries: [Entry] = headings.flatMap { entries(under: $0.title) }

    static func entries(under heading: String) -> [Entry] {
        (Approach.all.map(Entry.approach) + Question.all.map(Entry.question)).filter { $0.heading == heading }
    }

    /// The headings, each with its jobs, approaches and questions.
    static var list: String {
        let width = entries.map(\.name.count).max() ?? 0
        return headings.map { heading in
            var lines = [heading.title]
            if let job = heading.job { lines.append("  every approach: \(job.title)") }
            lines += entries(under: heading.title).map { "  \($0.name.padded(to: width))  \($0.title)" }
            return lines.joined(separator: "\n")
        }
        .joined(separator: "\n\n")
    }
}
