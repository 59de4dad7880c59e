import ConclaveCluster
import Synchronization

/// Transfers money between durable accounts, and records every call.
///
/// For the checker, an account is a counter of the amounts that callers have asked it to pay.
final class BankLoad: Sendable {
    private let cluster: ActorCluster
    private let journal: Journal
    private let callers = Mutex<[Task<Void, Never>]>([])

    init(cluster: ActorCluster, journal: Journal) { (self.cluster, self.journal) = (cluster, journal) }

    /// Starts one caller for each account.
    func start() throws {
        let accounts = try cluster.host(AuditedAccount.self)
        for account in 0..<AuditedAccount.count {
            let caller = Task {
                // Paces the load on real processes. Cancellation ends the sleep, and with it the loop.
                while (try? await Task.sleep(for: .milliseconds(Int.random(in: 10...70)))) != nil {
                    if Bool.random() { await pay(from: account, accounts) } else { try? await read(account, accounts) }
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

    /// Call this when the callers of all servers have stopped.
    func audit() async throws -> Figures {
        try await cluster.deliveredAll()
        let accounts = try cluster.host(AuditedAccount.self)
        var all: [AuditedAccount] = []
        for account in 0..<AuditedAccount.count {
            try await read(account, accounts, timeout: .seconds(10))
            all.append(try await accounts.ask("\(account)") { .state($0) })
        }
        let unmatched = all.indices.flatMap { a in all.indices.map { b in abs(all[a].sent[b] - all[b].received[a]) } }
        return [
            "surplus": Double(all.reduce(0) { $0 + $1.balance - AuditedAccount().balance }),
            "sends": Double(all.flatMap(\.sent).reduce(0, +)),
            "unmatched": Double(unmatched.reduce(0, +)),
            "out_of_order": Double(all.reduce(0) { $0 + $1.outOfOrder }),
            "set_aside": Double(try await cluster.durableActors.setAsideMessages().count),
        ]
    }

    private typealias Accounts = ActorRef<KeyedMessage<String, AuditedAccount.Message>>

    private func read(_ account: Int, _ accounts: Accounts, timeout: Duration = TokenLoad.timeout) async throws {
        let start = now()
        let requested = try await accounts.ask("\(account)", timeout: timeout) { .requested($0) }
        journal.note("read \(start) \(account) \(requested)")
    }

    /// Retries with one request id until there is an answer. A call without a second line has an unknown outcome.
    private func pay(from account: Int, _ accounts: Accounts) async {
        let (amount, other) = (Int.random(in: 1...1000), Int.random(in: 0..<AuditedAccount.count))
        let id = "\(cluster.id.rawValue)-\(account)-\(now())"
        journal.note("pay \(id) \(account) \(amount)")
        repeat {
            do {
                let requested = try await accounts.ask("\(account)", requestID: id, timeout: TokenLoad.timeout) {
                    .pay(amount, to: other, $0)
                }
                return journal.note("paid \(id) \(account) \(requested)")
            } catch let error as ClusterError where error.reason == .alreadyDone {
                return
            } catch {}
            // Pauses before the retry, so that a server without a majority is not asked in a tight loop.
        } while (try? await Task.sleep(for: .milliseconds(10))) != nil
    }
}

/// An account that numbers its credits to each other account, so that a lost or repeated one shows.
private struct AuditedAccount: DurableBehavior, Sendable {
    static let kind = "audited"
    /// With 24 accounts, each of three servers almost certainly owns one.
    static let count = 24

    enum Message: Codable {
        case pay(Int, to: Int, Reply<Int>)
        case credit(Int, from: Int, number: Int)
        case requested(Reply<Int>)
        case state(Reply<AuditedAccount>)
    }

    var balance = 10_000
    var requested = 0
    var sent = [Int](repeating: 0, count: count)
    var received = [Int](repeating: 0, count: count)
    var outOfOrder = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .pay(let amount, let other, let reply):
            requested += amount
            reply(requested)
            guard amount <= balance, let own = Int(turn.key) else { return }
            balance -= amount
            sent[other] += 1
            try turn.send(.credit(amount, from: own, number: sent[other]), to: Self.self, key: "\(other)")
        case .credit(let amount, let other, let number):
            balance += amount
            received[other] += 1
            if number != received[other] { outOfOrder += 1 }
        case .requested(let reply): reply(requested)
        case .state(let reply): reply(self)
        }
    }
}
