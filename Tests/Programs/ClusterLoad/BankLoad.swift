import ConclaveCluster
import Synchronization

/// Transfers money between durable accounts, and records every call.
///
/// For the checker, an account is a counter of the amounts that callers have asked it to pay.
final class BankLoad: Sendable {
    private let cluster: ActorCluster
    private let journal: Journal
    private let callers = Mutex<[Task<Void, Never>]>([])

    init(cluster: ActorCluster, journal: Journal) {
        self.cluster = cluster
        self.journal = journal
    }

    /// Starts one caller for each account. With `usesTimers`, a timer delays every second transfer by up to 5 s.
    func start(usesTimers: Bool = false) throws {
        let accounts = try cluster.host(AuditedAccount.self)
        for account in 0..<AuditedAccount.count {
            let caller = Task {
                // Paces the load on real processes. Cancellation ends the sleep, and with it the loop.
                while (try? await Task.sleep(for: .milliseconds(Int.random(in: 10...70)))) != nil {
                    if Bool.random() {
                        let delay = usesTimers && Bool.random() ? Int.random(in: 0...5000) : nil
                        await pay(from: account, afterMilliseconds: delay, accounts)
                    } else {
                        try? await read(account, accounts)
                    }
                }
            }
            callers.withLock { $0.append(caller) }
        }
    }

    func stop() async {
        let stopped = callers.withLock { $0 }
        for caller in stopped { caller.cancel() }
        for caller in stopped { await caller.value }
    }

    /// How often the repeating timer of each account has fired.
    func ticks() async throws -> Figures {
        Figures(uniqueKeysWithValues: try await states().enumerated().map { ("\($0)", Double($1.ticks)) })
    }

    /// Makes the calls with the request ids 1 to `last` on separate accounts. Each must get its first answer.
    func receipts(through last: Int) async throws {
        let accounts = try cluster.host(AuditedAccount.self)
        _ = try await sum(of: AuditedAccount.count) { account in
            for id in 1...last {
                let total = try await accounts.ask("receipt-\(account)", requestID: "\(id)", timeout: Self.patience) {
                    .pay(1, to: 0, afterMilliseconds: nil, $0)
                }
                guard total == id else { throw Failure(description: "the request \(id) has the answer \(total)") }
            }
            return 0
        }
    }

    /// Call this when the callers of all servers have stopped.
    func audit() async throws -> Figures {
        let accounts = try cluster.host(AuditedAccount.self)
        for account in 0..<AuditedAccount.count {
            // Polls, because no event tells that the last delayed transfer has left.
            while try await cluster.durableActors.actor("\(account)", of: AuditedAccount.kind).timers
                .contains(where: { $0 != AuditedAccount.ticker })
            {
                try await Task.sleep(for: .milliseconds(10))
            }
            try await read(account, accounts, timeout: Self.patience)
        }
        try await cluster.deliveredAll()
        let all = try await states()
        let unmatched = all.indices.flatMap { a in all.indices.map { b in abs(all[a].sent[b] - all[b].received[a]) } }
        return [
            "surplus": Double(all.reduce(0) { $0 + $1.balance - AuditedAccount().balance }),
            "sends": Double(all.flatMap(\.sent).reduce(0, +)),
            "unmatched": Double(unmatched.reduce(0, +)),
            "out_of_order": Double(all.reduce(0) { $0 + $1.outOfOrder }),
            "timers": Double(all.reduce(0) { $0 + $1.timerCount }),
            "lost_timers": Double(all.reduce(0) { $0 + $1.delayed.count }),
            "repeated_timers": Double(all.reduce(0) { $0 + $1.repeatedTimers }),
            "set_aside": Double(try await cluster.durableActors.setAsideMessages().count),
        ]
    }

    private typealias Accounts = ActorRef<KeyedMessage<String, AuditedAccount.Message>>

    private static let patience = Duration.seconds(30)

    private func states() async throws -> [AuditedAccount] {
        let accounts = try cluster.host(AuditedAccount.self)
        var all: [AuditedAccount] = []
        for account in 0..<AuditedAccount.count {
            all.append(try await accounts.ask("\(account)", timeout: Self.patience) { .state($0) })
        }
        return all
    }

    private func read(_ account: Int, _ accounts: Accounts, timeout: Duration = TokenLoad.timeout) async throws {
        let start = now()
        let requested = try await accounts.ask("\(account)", timeout: timeout) { .requested($0) }
        journal.note("read \(start) \(account) \(requested)")
    }

    /// Retries with one request id until there is an answer. A call without a second line has an unknown outcome.
    private func pay(from account: Int, afterMilliseconds delay: Int?, _ accounts: Accounts) async {
        let amount = Int.random(in: 1...1000)
        let other = Int.random(in: 0..<AuditedAccount.count)
        let id = "\(cluster.id.rawValue)-\(account)-\(now())"
        journal.note("pay \(id) \(account) \(amount)")
        repeat {
            do {
                let requested = try await accounts.ask("\(account)", requestID: id, timeout: TokenLoad.timeout) {
                    .pay(amount, to: other, afterMilliseconds: delay, $0)
                }
                return journal.note("paid \(id) \(account) \(requested)")
            } catch let error as ClusterError where ["answerLost", "alreadyDone"].contains("\(error.reason)") {
                // The last release, which compiles this file too, has the second name.
                return
            } catch {}
            // Pauses before the retry, so that a server without a majority is not asked in a tight loop.
        } while (try? await Task.sleep(for: .milliseconds(10))) != nil
    }
}

/// An account that numbers its timers and its credits to each other account, so that a lost or repeated one shows.
private struct AuditedAccount: DurableBehavior, Sendable {
    static let kind = "audited"
    /// With 24 accounts, each of three servers almost certainly owns one.
    static let count = 24
    /// The name of the repeating timer, which starts with the first delayed transfer.
    static let ticker = "ticker"

    enum Message: Codable {
        case pay(Int, to: Int, afterMilliseconds: Int?, Reply<Int>)
        case release(Int, to: Int, timer: Int)
        case tick
        case credit(Int, from: Int, number: Int)
        case requested(Reply<Int>)
        case state(Reply<AuditedAccount>)
    }

    var balance = 10_000
    var requested = 0
    var sent = [Int](repeating: 0, count: count)
    var received = [Int](repeating: 0, count: count)
    var outOfOrder = 0
    var timerCount = 0
    /// The numbers of the timers that have not fired.
    var delayed: [Int] = []
    var repeatedTimers = 0
    var ticks = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .pay(let amount, let other, let delay, let reply):
            requested += amount
            reply(requested)
            guard amount <= balance, Int(turn.key) != nil else { return }
            balance -= amount
            guard let delay else { return try credit(amount, to: other, &turn) }
            if timerCount == 0 { try turn.startTimer(Self.ticker, every: .milliseconds(250), send: .tick) }
            timerCount += 1
            delayed.append(timerCount)
            let release = Message.release(amount, to: other, timer: timerCount)
            try turn.startTimer("\(timerCount)", after: .milliseconds(delay), send: release)
        case .release(let amount, let other, let timer):
            if !delayed.contains(timer) { repeatedTimers += 1 }
            delayed.removeAll { $0 == timer }
            try credit(amount, to: other, &turn)
        case .tick: ticks += 1
        case .credit(let amount, let other, let number):
            balance += amount
            received[other] += 1
            if number != received[other] { outOfOrder += 1 }
        case .requested(let reply): reply(requested)
        case .state(let reply): reply(self)
        }
    }

    private mutating func credit(_ amount: Int, to other: Int, _ turn: inout Turn<Self>) throws {
        guard let own = Int(turn.key) else { throw Failure(description: "\(turn.key) makes no transfers") }
        sent[other] += 1
        try turn.send(.credit(amount, from: own, number: sent[other]), to: Self.self, key: "\(other)")
    }
}
