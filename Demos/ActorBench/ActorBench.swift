// Measures the same work on Conclave's actors, Swift's actors, AsyncStream and dispatch queues in one run.
// Scripts/bench/against-release also builds this folder with the last release, so use only what that release offers.
// It leaves out the folder Features.

@main
struct ActorBench {
    static func main() async throws {
        let options: Options
        do {
            options = try Options(CommandLine.arguments.dropFirst())
        } catch {
            complain("actor-bench: \(error.text)\n\n\(Options.usage)")
        }
        if options.wantsHelp { return print(Options.usage) }
        let chosen = (options.wantsFeatures ? Benchmark.features : Benchmark.all).filter(options.wants)
        guard !chosen.isEmpty else { complain("actor-bench: there is no such benchmark\n\n\(Options.usage)") }
        var lastTitle: String?
        for benchmark in chosen {
            let measurements = try await measure(benchmark, options)
            if options.wantsFeatures, !options.isJSON, measurements.count == 2 {
                Report.showRow(benchmark, measurements[0], plain: measurements[1], titled: benchmark.title != lastTitle)
            } else {
                Report.show(benchmark, measurements, asJSON: options.isJSON)
            }
            lastTitle = benchmark.title
        }
    }

    /// The implementations take turns, so that a temporary slowdown affects all of them.
    private static func measure(_ benchmark: Benchmark, _ options: Options) async throws -> [Measurement] {
        var measurements = benchmark.contenders
            .filter { options.implementation == nil || options.implementation == $0.name }
            .map { Measurement(contender: $0) }
        let usesChildren = benchmark.needsFreshProcess && options.implementation == nil
        if !benchmark.needsFreshProcess {
            for measurement in measurements {
                let operations = benchmark.operations(of: measurement.contender, options.scale)
                let units = max(operations / 10 / benchmark.granularity, 1)
                _ = try await measurement.contender.run(units * benchmark.granularity)
            }
        }
        for _ in 0..<options.runs {
            for index in measurements.indices {
                let contender = measurements[index].contender
                let value =
                    usesChildren
                    ? try measureInChild(benchmark, contender, options)
                    : try await contender.run(benchmark.operations(of: contender, options.scale))
                measurements[index].values.append(value)
            }
        }
        return measurements
    }
}
