// One of the three processes. It reads orders from standard input, and ends when that closes.

import ConclaveCluster
import ConclaveDemoSupport
import Foundation

/// What the demo tells a server first.
struct Plan: Codable {
    static let names = (1...20).map { "customer-\($0)" }

    let ports: [UInt64: UInt16]
    let directory: URL
}

/// What the demo tells a server afterwards.
enum Order: Codable {
    /// Starts to transfer money, and continues after the answer. Answered after this many further transfers.
    case transfer(count: Int)
    /// Answered when the transfers have ended.
    case rest
    /// Answered with all balances, when no credit is on its way.
    case audit
}

/// Transfers random amounts between random accounts.
actor Teller {
    private let cluster: ActorCluster
    private let bank: Bank
    private var callers: [Task<Void, any Error>] = []
    private var isResting = false
    private var goal: (count: Int, reached: CheckedContinuation<Void, Never>)?

    init(_ cluster: ActorCluster) throws {
        self.cluster = cluster
        bank = try Bank(cluster)
    }

    func follow(_ order: Order) async throws -> any Encodable & Sendable {
        switch order {
        case .transfer(let count):
            while callers.count < 4 { callers.append(Task { try await transfer() }) }
            await withCheckedContinuation { goal = (count, $0) }
        case .rest:
            isResting = true
            for caller in callers { try await caller.value }
        case .audit:
            // No event says that all inboxes are empty, so this polls. It also waits for a majority.
            while (try? await cluster.durableActors.kinds().first?.waitingMessages) != 0 {
                try await Task.sleep(for: .milliseconds(50))
            }
            var balances: [Int] = []
            for name in Plan.names { balances.append(try await bank.balance(of: name)) }
            return balances
        }
        return Done()
    }

    private func transfer() async throws {
        while !isResting {
            let names = Plan.names.shuffled()
            let amount = Int.random(in: 1...30)
            do {
                guard try await bank.pay(amount, from: names[0], to: names[1], id: "\(UUID())") else { continue }
            } catch let error as ClusterError where error.reason == .answerLost {
                // Memory was short, so the account has kept only the id. The payment may have been refused.
                continue
            }
            goal?.count -= 1
            if goal?.count == 0 { goal.take()?.reached.resume() }
        }
    }
}

// MARK: The process

extension Teller {
    /// Standard input closes when the demo ends, even by `kill -9`. So no server and no directory is left behind.
    static func run(_ id: NodeID) async throws {
        for number in [SIGINT, SIGHUP, SIGPIPE] { signal(number, SIG_IGN) }
        guard let plan = try readLine().map(Plan.init(line:)) else { return }
        let peers = Dictionary(uniqueKeysWithValues: plan.ports.map { (NodeID($0), "127.0.0.1:\($1)") })
        let options = ActorClusterOptions(id: id, peers: peers, directory: plan.directory.appending(path: "\(id)").path)
        let system = ActorSystem("\(id)", workers: 2, failureOutput: .none)
        let cluster = try await ActorCluster(options, in: system)
        let (orders, input) = AsyncStream.makeStream(of: String.self)
        Thread.detachNewThread {
            while let line = readLine() { input.yield(line) }
            try? FileManager.default.removeItem(at: plan.directory)
            _exit(0)
        }
        try await cluster.requireCompatibleTypes([Account.self])
        let teller = try Teller(cluster)
        for await line in orders {
            let answer = try await teller.follow(Order(line: line))
            try? FileHandle.standardOutput.writeLine(answer)
        }
    }
}
