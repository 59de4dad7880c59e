import ConclaveAdmin
import ConclaveText

extension Availability {
    private static let bars = Array("▁▂▃▄▅▆▇█")

    private var peak: Int { max(writesPerSecond.max() ?? 0, 1) }

    /// One row of bars for each minute, with the faults below it.
    var plot: String {
        var marks = [Character](repeating: " ", count: writesPerSecond.count)
        for episode in episodes {
            let first = Int(episode.start.components.seconds)
            let last = episode.end.map { Int($0.components.seconds) } ?? marks.count
            for second in first...last where second < marks.count { marks[second] = episode.kind.mark }
        }
        var text = "writes per second (█ \(peak), · none), and the faults:\n"
        for start in stride(from: 0, to: marks.count, by: 60) {
            let row = start..<min(start + 60, marks.count)
            text += "  \(padded("\(start) s", to: 8))\(String(writesPerSecond[row].map(bar)))\n"
            text += "          \(String(marks[row]))\n"
        }
        return text
    }

    private func bar(_ writes: Int) -> Character {
        writes == 0 ? "·" : Self.bars[(writes * Self.bars.count - 1) / peak]
    }

    var gapTable: String {
        var rows: [[String]] = []
        for kind in TortureKind.allCases {
            let gaps = episodes.filter { $0.kind == kind }.map(\.longestGap)
            guard let longest = gaps.max() else { continue }
            rows.append(["\(kind.mark) \(kind.rawValue)", "\(gaps.count)", longest.hundredthsText])
        }
        rows.append(["  no fault", "", longestGapWithoutFault.hundredthsText])
        return AdminTable(["  fault", "times", "longest gap between writes"], rows).text
    }

    /// The plot for a `TimelinePage`.
    var html: String {
        let secondWidth = 20
        let width = writesPerSecond.count * secondWidth
        func x(_ time: Duration) -> Int { Int(time * secondWidth / .seconds(1)) }
        var drawing = ""
        for (number, episode) in episodes.enumerated() {
            let left = x(episode.start)
            let right = episode.end.map(x) ?? width
            drawing += """
                <rect class="open" x="\(left)" y="36" width="\(max(right - left, 1))" height="114"/>\
                <text x="\(left)" y="\(number.isMultiple(of: 2) ? 15 : 30)">\(episode.kind.rawValue)</text>

                """
        }
        for (second, writes) in writesPerSecond.enumerated() {
            let left = second * secondWidth
            let height = writes * 100 / peak
            drawing += """
                <rect class="placed" x="\(left + 3)" y="\(150 - height)" width="\(secondWidth - 6)" height="\(height)">\
                <title>\(writes) writes in second \(second)</title></rect>

                """
            if second.isMultiple(of: 10) { drawing += "<text x=\"\(left + 3)\" y=\"166\">\(second) s</text>" }
        }
        return """
            <p>Acknowledged writes per second (peak: \(peak)), and the faults:</p>
            <div class="timeline"><svg width="\(width + 80)" height="174">\(drawing)</svg></div>
            """
    }
}

extension TortureKind {
    fileprivate var mark: Character {
        switch self {
        case .kill: "K"
        case .pause: "Z"
        case .partition: "P"
        case .oneWay: "O"
        case .slow: "S"
        case .thin: "T"
        case .disk: "D"
        case .membership: "M"
        case .clock: "C"
        }
    }
}
