import ConclaveAdmin
import ConclaveInspector

extension InspectText {
    private static let stepsInRow = 6

    /// The newest row comes first.
    static func activity(_ report: HistoryReport) -> String {
        var age = 0.0
        let rows = stride(from: report.steps.count, to: 0, by: -stepsInRow).map { end in
            let steps = report.steps[max(0, end - stepsInRow)..<end]
            func sum(_ value: (HistoryReport.Step) -> Double) -> Double { steps.reduce(0) { $0 + value($1) } }
            let start = age
            age += sum(\.seconds)
            let turns = sum { Double($0.turns) }
            let longest = steps.compactMap(\.longestLatencySeconds).max()
            let mean = longest.map { _ in sum { ($0.meanLatencySeconds ?? 0) * Double($0.turns) } / turns }
            let memory = steps.compactMap(\.memoryBytes).last
            return [
                "\(whole(start)) to \(whole(age))", whole(turns), whole(sum { Double($0.failures) }),
                milliseconds(mean), milliseconds(longest), memory.map { "\($0 >> 20) MiB" } ?? "",
            ]
        }
        return AdminTable(["seconds ago", "turns", "failures", "mean latency", "longest", "memory"], rows).text
    }

    private static func milliseconds(_ seconds: Double?) -> String {
        seconds.map { "\(($0 * 10_000).rounded() / 10) ms" } ?? ""
    }
}
