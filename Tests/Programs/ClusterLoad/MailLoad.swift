import ConclaveCluster
import Foundation
import Synchronization

/// Adds up numbers in durable actors: directly, through a singleton, and from its `stopping` hook.
///
/// The journal has each number that was accepted. A second singleton is idle, and only answers pings.
final class MailLoad: Sendable {
    private struct Sum: DurableBehavior {
        static let kind = "sum"
        static let keyCount = 32

        struct Total: Codable {
            var count = 0
            var sum = 0
        }

        enum Message: Codable {
            case add(Int, Reply<Done>?)
            case total(Reply<Total>)
        }

        var total = Total()

        static func key(of number: Int) -> String { "\(number % keyCount)" }

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
            switch consume message {
            case .add(let number, let reply):
                total.count += 1
                total.sum += number
                reply?()
            case .total(let reply): reply(total)
            }
        }
    }

    private struct Clerk: AsyncBehavior {
        let sums: ActorRef<KeyedMessage<String, Sum.Message>>
        let journal: Journal

        func receive(_ number: consuming Int, _ context: borrowing Context<Int>) async { await add(copy number) }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async {
            let number = MailLoad.newNumber()
            journal.note("hook \(number)")
            await add(number)
        }

        private func add(_ number: Int) async {
            do { _ = try await sums.ask(Sum.key(of: number)) { .add(number, $0) } } catch {
                journal.note("failed \(number)")
            }
        }
    }

    private struct Idle: Behavior {
        func receive(_ reply: consuming Reply<Done>, _ context: borrowing Context<Reply<Done>>) { reply() }
    }

    private let cluster: ActorCluster
    private let journal: Journal
    private let work = Mutex<Task<Figures, any Error>?>(nil)

    init(_ cluster: ActorCluster, _ journal: Journal) {
        self.cluster = cluster
        self.journal = journal
    }

    /// Random, so that a lost number and a repeated one do not cancel out in the sum.
    private static func newNumber() -> Int { Int.random(in: 0..<1 << 28) }

    func offerIdleSingleton() throws { _ = try cluster.singleton("idle") { _ in Idle() } }

    func offerClerk() throws {
        let sums = try cluster.host(Sum.self)
        var options = SpawnOptions.permanent
        options.mailbox = .bounded(16, overflow: .suspendSender)
        _ = try cluster.singleton("clerk", options: options) { [journal] _ in Clerk(sums: sums, journal: journal) }
    }

    /// Sends until `finish`, or until the server refuses a message.
    func startSending() throws {
        let sums = try cluster.host(Sum.self)
        let clerk = try cluster.singleton("clerk", of: Int.self)
        start { [journal] in
            for count in 0... {
                let number = Self.newNumber()
                do {
                    // The singleton waits for a commit for each number.
                    if count % 10 == 0 {
                        try await clerk.sendWhenRoom(number)
                    } else {
                        try await sums.sendWhenRoom(.to(Sum.key(of: number), .add(number, nil)))
                    }
                    journal.note("accepted \(number)")
                    // This sets the rate of the load.
                    try await Task.sleep(for: .milliseconds(2))
                } catch {
                    break
                }
            }
            return [:]
        }
    }

    /// Gives the singleton a backlog.
    func sendToClerk(count: Int) async throws {
        let clerk = try cluster.singleton("clerk", of: Int.self)
        for _ in 0..<count {
            let number = Self.newNumber()
            try await clerk.sendWhenRoom(number)
            journal.note("accepted \(number)")
        }
    }

    /// Asks the idle singleton until `finish`, which returns the longest time for an answer.
    func startPings() async throws {
        let idle = try cluster.singleton("idle", of: Reply<Done>.self)
        _ = try await idle.ask { $0 }
        start {
            var longest = Duration.zero
            while !Task.isCancelled {
                // In a task of its own, so that the cancellation does not end the last ask.
                let ping = Task { try await ContinuousClock().measure { _ = try await idle.ask { $0 } } }
                longest = max(longest, try await ping.value)
            }
            return ["seconds": longest / .seconds(1)]
        }
    }

    private func start(_ body: @escaping @Sendable () async throws -> Figures) {
        work.withLock { $0 = Task(operation: body) }
    }

    func finish() async throws -> Figures {
        guard let task = work.withLock({ $0 }) else { return [:] }
        task.cancel()
        return try await task.value
    }

    /// - Parameter way: 0 is `stop`, and 1 is `shutdown`.
    func stop(way: Int) async throws -> Figures {
        let time = await ContinuousClock().measure {
            if way == 0 { await cluster.stop() } else { await cluster.system.shutdown() }
        }
        _ = try await finish()
        return ["seconds": time / .seconds(1)]
    }

    func total() async throws -> Figures {
        let sums = try cluster.host(Sum.self)
        var all = Sum.Total()
        for number in 0..<Sum.keyCount {
            let total = try await sums.ask(Sum.key(of: number), timeout: DurableLoad.timeout) { .total($0) }
            all.count += total.count
            all.sum += total.sum
        }
        return ["count": Double(all.count), "sum": Double(all.sum)]
    }
}
