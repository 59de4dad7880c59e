import ConclaveCluster
import Dispatch
import Synchronization

/// The benchmarks of jobs and watches. Each caller begins its next request when the last one has ended.
final class JobRates: Sendable {
    static let timeout = Duration.seconds(60)

    let cluster: ActorCluster
    private let isRunning = Atomic(false)
    /// Until it is set, `Waiting` jobs keep their slots.
    private let isReleased = Atomic(false)
    private let watchers = Mutex<[Task<Int, Never>]>([])

    init(_ cluster: ActorCluster) { self.cluster = cluster }

    /// Hosts the kinds, and reports the fewest shards that one server owns of any. A runner of jobs counts as an owner.
    func host() async throws -> Figures {
        _ = try (cluster.host(Cell.self), cluster.host(Starter.self))
        if !isRunning.exchange(true, ordering: .relaxed) {
            try cluster.run(Empty.self, limit: 1024) { _, _ in }
            try cluster.run(Slow.self, limit: 1) { _, _ in try await Task.sleep(for: .seconds(1)) }
            try cluster.run(Waiting.self, limit: 256, timeout: .seconds(3600)) { [self] _, _ in
                // Holds the slot while the script measures the backlog. The sleep lets a cancellation end the work.
                while !isReleased.load(ordering: .relaxed) { try await Task.sleep(for: .milliseconds(200)) }
            }
        }
        let kinds = try await cluster.durableActors.kinds()
        let members = cluster.status.members
        let shares = kinds.flatMap { kind in members.map { kind.shards[$0.id] ?? 0 } }
        return ["shards": Double(kinds.count < 5 ? 0 : shares.min() ?? 0)]
    }

    /// Replaces the values of random keys.
    func write(milliseconds: Int, callers: Int, keys: Int, bytes: Int) async throws -> Figures {
        let cells = try cluster.host(Cell.self)
        return try await rate(milliseconds: milliseconds) { end in
            try await self.sum(of: callers) { _ in
                var count = 0
                var random = UInt64.random(in: 1 ... .max)
                while Self.now < end {
                    // Xorshift, because the system's generator makes a system call for each number.
                    random ^= random << 13
                    random ^= random >> 7
                    random ^= random << 17
                    var value = [UInt8](repeating: 7, count: bytes)
                    withUnsafeBytes(of: random) { value.replaceSubrange(0..<8, with: $0) }
                    _ = try await cells.ask("key:\(random % UInt64(keys))", timeout: Self.timeout) { .set(value, $0) }
                    count += 1
                }
                return count
            }
        }
    }

    /// Starts one empty job with each turn. The time ends when each outcome has been handled.
    func jobs(milliseconds: Int, callers: Int) async throws -> Figures {
        let starters = try cluster.host(Starter.self)
        return try await rate(milliseconds: milliseconds) { [cluster] end in
            try await self.sum(of: callers) { caller in
                let key = "\(cluster.id)-\(caller)"
                var count = 0
                while Self.now < end {
                    let open = try await starters.ask(key, timeout: Self.timeout) { .startEmpty($0) }
                    count += 1
                    // Without a bound, the callers would build a backlog that takes far longer than the run.
                    guard open >= 16 else { continue }
                    _ = try await cluster.wait(for: Starter.self, key: key, timeout: Self.timeout) { $0.open <= 8 }
                }
                _ = try await cluster.wait(for: Starter.self, key: key, timeout: Self.timeout) { $0.open == 0 }
                return count
            }
        }
    }

    /// Starts jobs of one second in one turn. The time ends when each outcome has been handled.
    func slowJobs(_ count: Int) async throws -> Figures {
        let starters = try cluster.host(Starter.self)
        return try await rate(milliseconds: 0) { [cluster] _ in
            _ = try await starters.ask("slow", timeout: Self.timeout) { .startSlow(count, $0) }
            _ = try await cluster.wait(for: Starter.self, key: "slow", timeout: Self.timeout) { $0.open == 0 }
            return count
        }
    }

    /// Returns when each of these keys has a reader that has got its first state.
    func watch(_ keys: Range<Int>) async throws {
        let (opened, continuation) = AsyncStream.makeStream(of: Void.self)
        let tasks = keys.map { key in
            Task(executorPreference: cluster.system.taskExecutor) { [cluster] in
                var count = 0
                do {
                    for try await _ in cluster.states(of: Cell.self, key: "key:\(key)") {
                        if count == 0 { continuation.yield() }
                        count += 1
                    }
                } catch is CancellationError {
                    return count - 1
                } catch {
                    continuation.finish()
                }
                return Int(Int32.min)
            }
        }
        watchers.withLock { $0 += tasks }
        for await _ in opened.prefix(keys.count) {}
    }

    /// Reports the changes that the readers have got. The number is negative if a watch has failed.
    func unwatch() async -> Figures {
        let tasks = watchers.withLock { exchange(&$0, with: []) }
        for task in tasks { task.cancel() }
        var count = 0
        for task in tasks { count += await task.value }
        return ["changes": Double(count)]
    }

    /// Starts jobs that wait until `release`, 100 with each turn.
    func queue(_ count: Int) async throws {
        let starters = try cluster.host(Starter.self)
        let turns = count / 100
        _ = try await sum(of: 8) { caller in
            for turn in stride(from: caller, to: turns, by: 8) {
                _ = try await starters.ask("queue-\(turn)", timeout: Self.timeout) { .startWaiting(100, $0) }
            }
            return 0
        }
    }

    func release() { isReleased.store(true, ordering: .relaxed) }

    static var now: UInt64 { DispatchTime.now().uptimeNanoseconds }

    func rate(milliseconds: Int, _ work: (_ end: UInt64) async throws -> Int) async throws -> Figures {
        let start = Self.now
        let count = try await work(start + UInt64(milliseconds) * 1_000_000)
        return ["count": Double(count), "seconds": Double(Self.now - start) / 1e9]
    }

    func sum(of count: Int, _ work: @escaping @Sendable (Int) async throws -> Int) async throws -> Int {
        try await withThrowingTaskGroup(of: Int.self) { group in
            for number in 0..<count { group.addTask { try await work(number) } }
            return try await group.reduce(0, +)
        }
    }
}

private struct Starter: DurableBehavior {
    static let kind = "starter"
    enum Message: Codable {
        case startEmpty(Reply<Int>)
        case startWaiting(Int, Reply<Done>)
        case startSlow(Int, Reply<Done>)
        case ended
    }
    /// The jobs without an outcome.
    var open = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .startEmpty(let reply):
            try turn.start(Empty())
            open += 1
            reply(open)
        case .startWaiting(let count, let reply):
            for _ in 0..<count { try turn.start(Waiting()) }
            open += count
            reply()
        case .startSlow(let count, let reply):
            for _ in 0..<count { try turn.start(Slow()) }
            open += count
            reply()
        case .ended: open -= 1
        }
    }
}

private struct Empty: DurableJob {
    static let kind = "empty"

    func message(for outcome: JobOutcome<Void>) -> Starter.Message { .ended }
}

private struct Slow: DurableJob {
    static let kind = "slow"

    func message(for outcome: JobOutcome<Void>) -> Starter.Message { .ended }
}

private struct Waiting: DurableJob {
    static let kind = "waiting"

    func message(for outcome: JobOutcome<Void>) -> Starter.Message { .ended }
}
