// The output: a table, or one JSON object per line.

import Foundation

enum Report {
    static func show(_ benchmark: Benchmark, _ measurements: [Measurement], asJSON: Bool) {
        if !asJSON { print("\(benchmark.name): \(benchmark.title)") }
        let ours = measurements.first { $0.contender.name == "conclave" }?.median
        for measurement in measurements {
            let value = measurement.median
            if asJSON {
                print(json(benchmark, measurement.contender.name, value))
            } else {
                let name = measurement.contender.name.padded(to: 15)
                print("  \(name)\(text(value, benchmark.unit).leftPadded(to: 14))\(ratio(ours, value, measurement))")
            }
        }
        fflush(nil)  // otherwise a pipe shows everything only at the end
    }

    /// Prints a feature in one line. Its cost is the median of the ratios within each pair of runs.
    static func showRow(_ benchmark: Benchmark, _ feature: Measurement, plain: Measurement, titled: Bool) {
        func line(_ name: String, _ cells: [String]) -> String {
            "  " + name.padded(to: 36) + cells.map { $0.leftPadded(to: 10) }.joined()
        }
        if titled { print("\(benchmark.title)\n\(line("", ["ns", "plain ns", "cost"]))") }
        let costs = zip(plain.values, feature.values).map { $0 / $1 }.sorted()
        let figures = [1e9 / feature.median, 1e9 / plain.median, costs[costs.count / 2]]
        print(line(benchmark.name, figures.map { decimal($0, 1) }))
        fflush(nil)
    }

    private static func json(_ benchmark: Benchmark, _ implementation: String, _ value: Double) -> String {
        let key =
            switch benchmark.unit {
            case .operationsPerSecond: "ops_per_s"
            case .bytesPerActor: "bytes_per_actor"
            case .p99Nanoseconds: "p99_ns"
            }
        return #"{"bench":"\#(benchmark.name)","impl":"\#(implementation)","\#(key)":\#(Int(value.rounded()))}"#
    }

    private static func text(_ value: Double, _ unit: Benchmark.Unit) -> String {
        switch unit {
        case .operationsPerSecond where value >= 100_000: "\(decimal(value / 1e6, 2)) M/s"
        case .operationsPerSecond where value >= 100: "\(decimal(value / 1e3, 2)) k/s"
        case .operationsPerSecond: "\(decimal(value, 2)) /s"
        case .bytesPerActor: "\(Int(value.rounded())) B"
        case .p99Nanoseconds: "\(decimal(value / 1e3, 1)) µs"
        }
    }

    private static func ratio(_ ours: Double?, _ value: Double, _ measurement: Measurement) -> String {
        guard let ours, measurement.contender.name != "conclave", value > 0 else { return "" }
        return "   conclave / \(measurement.contender.name): \(decimal(ours / value, 2))"
    }

    private static func decimal(_ value: Double, _ digits: Int) -> String {
        var scale = 1.0
        for _ in 0..<digits { scale *= 10 }
        return "\((value * scale).rounded() / scale)"
    }
}
