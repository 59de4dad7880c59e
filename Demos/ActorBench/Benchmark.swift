// The benchmarks and their implementations.

/// One kind of work, and the implementations that are compared.
struct Benchmark: Sendable {
    var name: String
    /// Describes one operation.
    var title: String
    var unit = Unit.operationsPerSecond
    /// Operations in one run of the fastest implementation.
    var operations: Int
    /// The number of operations is a multiple of this.
    var granularity = 1
    /// Whether each run needs a new process, as for measuring memory.
    var needsFreshProcess = false
    var contenders: [Contender]
    /// Why one of the four implementations is missing.
    var remark: String?

    enum Unit {
        case operationsPerSecond
        case bytesPerActor
        case p99Nanoseconds
    }

    /// Slow implementations do fewer operations.
    func operations(of contender: Contender, _ scale: Scale) -> Int {
        let count =
            switch scale {
            case .full: operations / contender.fraction
            case .quick: granularity == 1 ? min(operations, 2_000) : granularity
            }
        return max(count / granularity, 1) * granularity
    }

    var implementations: String {
        contenders.map(\.name).joined(separator: ", ") + (remark.map { " (\($0))" } ?? "")
    }

    static let all: [Benchmark] = [
        pingPong, pingPong100, oneToOne, eightToOne, ring, spawnStop, stopAsync, idleMemory, big, skynet, askFromTask,
        askFromExecutor, askFromActor, askFromThread, askFromMany, askAsync, askChain, askKeyed, poolAsync,
        askFlooded, callSwiftActor, agentSend, channel, selectKept, selectInline, sendToKeys, parallelSum, instrumented,
    ]
}

/// One implementation of a benchmark.
struct Contender: Sendable {
    var name: String
    /// Divides the benchmark's operation count for this implementation.
    var fraction: Int
    /// Does the given number of operations. Returns the result in the benchmark's unit.
    var run: @Sendable (_ operations: Int) async throws -> Double

    static func conclave(fraction: Int = 1, _ run: @escaping @Sendable (Int) async throws -> Double) -> Contender {
        Contender(name: "conclave", fraction: fraction, run: run)
    }

    static func swiftActor(fraction: Int = 1, _ run: @escaping @Sendable (Int) async throws -> Double) -> Contender {
        Contender(name: "swift-actor", fraction: fraction, run: run)
    }

    static func asyncStream(fraction: Int = 1, _ run: @escaping @Sendable (Int) async throws -> Double) -> Contender {
        Contender(name: "async-stream", fraction: fraction, run: run)
    }

    static func dispatchQueue(fraction: Int = 1, _ run: @escaping @Sendable (Int) async throws -> Double) -> Contender {
        Contender(name: "dispatch-queue", fraction: fraction, run: run)
    }
}

/// The results of one implementation.
struct Measurement {
    var contender: Contender
    var values: [Double] = []

    var median: Double { values.sorted()[values.count / 2] }
}
