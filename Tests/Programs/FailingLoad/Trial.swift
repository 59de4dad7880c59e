import ConclaveCluster
import Foundation
import Synchronization

/// A timeout that no shape reaches.
let patience = Duration.seconds(120)

/// One run of a shape, in a system of its own.
final class Trial: Sendable {
    struct Figures {
        /// The processor time of the whole process for each item.
        var microseconds = Double.nan
        var lateMilliseconds = 0.0
    }

    /// A call that must fail. It gets its number and its timeout.
    typealias Call = @Sendable (Int, Duration) async throws -> Void
    /// Returns how and when its call has failed, or nil if it has succeeded.
    typealias Caller = Task<(error: any Error, time: ContinuousClock.Instant)?, Never>

    let count: Int
    let system = Trial.makeSystem()
    /// For the second server of a cluster.
    let otherSystem = Trial.makeSystem()
    fileprivate let figures = Mutex(Figures())

    private init(count: Int) { self.count = count }

    /// For actors that hang until they are stopped.
    static let cancelling = SpawnOptions(onStop: .cancelHandler)
    static let restarting = SpawnOptions(restart: .transient, onStop: .cancelHandler)
    static let intensity = RestartIntensity(1_000_000, per: .seconds(1))

    private static func makeSystem() -> ActorSystem {
        ActorSystem("trial", restartIntensity: intensity, failureOutput: .none)
    }

    static func run(_ shape: Shape, count: Int) async throws -> Figures {
        let trial = Trial(count: count)
        let result = await Task { try await shape.run(trial) }.result
        await trial.otherSystem.shutdown()
        await trial.system.shutdown()
        try result.get()
        return trial.figures.withLock { $0 }
    }

    /// Each shape calls this once, directly or through one of the methods below.
    func measure(_ work: () async throws -> Void) async throws {
        // On threads of their own, so that they measure the timers and not the queues of the workers.
        let options = SpawnOptions(runsOn: .ownThread)
        let tickers = try [system, otherSystem].map { try $0.spawn(options: options) { Ticker(trial: self) } }
        let start = clock()
        try await work()
        let microseconds = Double(clock() - start) / Double(count)
        figures.withLock { $0.microseconds = microseconds }
        for ticker in tickers {
            ticker.stop()
            _ = try await ticker.terminated()
        }
    }

    /// The time in which all calls can reach their queue. It grows with `count`, so idle work adds the same to each.
    var arrivalTime: Duration {
        #if DEBUG
            .microseconds(250) * count
        #else
            .microseconds(125) * count
        #endif
    }

    /// All calls time out at the same moment.
    func timeOut(_ call: @escaping Call) async throws {
        let due = ContinuousClock.now + arrivalTime
        try await fail(notBefore: due) { number, _ in try await call(number, due - .now) }
    }

    /// Cancels the calls in an order that is neither that of their arrival nor its reverse.
    func cancel(_ call: @escaping Call) async throws {
        try await failWaiting(call) { callers in
            for offset in 0..<7 {
                for number in stride(from: offset, to: count, by: 7) { callers[number].cancel() }
            }
        }
    }

    /// The calls wait until `end` makes them fail.
    func failWaiting(_ call: @escaping Call, by end: ([Caller]) async -> Void) async throws {
        try await measure {
            let callers = start(call)
            // No public event shows that a call has begun to wait.
            try await Task.sleep(for: arrivalTime)
            let time = ContinuousClock.now
            await end(callers)
            try await requireFailures(of: callers, notBefore: time)
        }
    }

    /// The calls fail without help.
    func fail(notBefore time: ContinuousClock.Instant = .now, _ call: @escaping Call) async throws {
        try await measure { try await requireFailures(of: start(call), notBefore: time) }
    }

    private func start(_ call: @escaping Call) -> [Caller] {
        (0..<count).map { number in
            Task {
                do { try await call(number, patience) } catch { return (error, .now) }
                return nil
            }
        }
    }

    /// A call that a limit has refused early was no part of the backlog.
    private func requireFailures(of callers: [Caller], notBefore time: ContinuousClock.Instant) async throws {
        for caller in callers {
            guard let failure = await caller.value else { throw Failure(description: "a call has succeeded") }
            try require(failure.time >= time, "a call has failed early: \(failure.error)")
        }
    }
}

/// Finds the longest delay of its own timer.
private struct Ticker: Behavior {
    typealias Message = Void

    private static let interval = Duration.milliseconds(10)
    let trial: Trial
    var due = ContinuousClock.now

    mutating func started(_ context: borrowing Context<Message>) { startTimer(context) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        recordDelay()
        startTimer(context)
    }

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { recordDelay() }

    private func recordDelay() {
        let delay = (.now - due) / .milliseconds(1)
        trial.figures.withLock { $0.lateMilliseconds = max($0.lateMilliseconds, delay) }
    }

    private mutating func startTimer(_ context: borrowing Context<Message>) {
        due = .now + Self.interval
        context.after(Self.interval, send: ())
    }
}
