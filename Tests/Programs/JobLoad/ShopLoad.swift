import ConclaveCluster
import Foundation
import Synchronization

/// Charges customers through jobs, and watches them. Each customer numbers its orders, so its state stays small.
///
/// The payment service gets each charge's customer, number and key. A job from a turn that was not committed would show
/// there as a second key for one number, or as a number that the customer has not reached.
final class ShopLoad: Sendable {
    private struct Watches {
        /// The last state of each customer that this process has seen.
        var latest = Array(repeating: Customer(), count: Customer.count)
        var changes = 0
        var stepsBack = 0
    }

    private let cluster: ActorCluster
    private let service: String
    private let callers = Mutex<[Task<Void, Never>]>([])
    private let watches = Mutex(Watches())

    init(_ cluster: ActorCluster, service: String) {
        self.cluster = cluster
        self.service = service
    }

    /// Starts one caller and one watcher for each customer.
    func start() throws {
        let customers = try cluster.host(Customer.self)
        let backoff = RestartBackoff(.milliseconds(100), upTo: .seconds(2))
        try cluster.run(Charge.self, timeout: .seconds(3), backoff: backoff) { [service] job, attempt in
            try await send("\(job.customer) \(job.number) \(attempt.key)", to: service)
        }
        for customer in 0..<Customer.count {
            let caller = Task {
                // Paces the load on real processes. Cancellation ends the sleep, and with it the loop.
                while (try? await Task.sleep(for: .milliseconds(Int.random(in: 200...600)))) != nil {
                    _ = try? await customers.ask("\(customer)", timeout: .seconds(1)) { .order($0) }
                }
            }
            callers.withLock { $0.append(caller) }
            Task { await watch(customer) }
        }
    }

    func stop() async {
        let stopped = callers.withLock { $0 }
        for caller in stopped { caller.cancel() }
        for caller in stopped { await caller.value }
    }

    /// Call this when the callers of all servers have stopped.
    func audit() async throws -> Figures {
        try await cluster.finishedAllWork()
        var all: [Customer] = []
        for key in 0..<Customer.count {
            all.append(try await cluster.wait(for: Customer.self, key: "\(key)") { _ in true })
        }
        // Polls, because the watchers run in their own tasks.
        for _ in 0..<500 where watches.withLock({ $0.latest }) != all { try await Task.sleep(for: .milliseconds(10)) }
        let seen = watches.withLock { $0 }
        var figures = [
            "open": all.reduce(0) { $0 + $1.open.count },
            "second_outcomes": all.reduce(0) { $0 + $1.secondOutcomes },
            "not_done": all.reduce(0) { $0 + $1.notDone },
            "stale_watchers": zip(all, seen.latest).count { $0 != $1 },
            "steps_back": seen.stepsBack,
            "changes": seen.changes,
        ]
        for (key, customer) in all.enumerated() { figures["orders_\(key)"] = customer.orders }
        return figures.mapValues(Double.init)
    }

    private func watch(_ key: Int) async {
        repeat {
            do {
                for try await customer in cluster.states(of: Customer.self, key: "\(key)") {
                    watches.withLock {
                        if customer.turns < $0.latest[key].turns {
                            $0.stepsBack += 1
                            // The log outlives this process.
                            FileHandle.standardError.write(Data("a watcher went back\n".utf8))
                        }
                        $0.latest[key] = customer
                        $0.changes += 1
                    }
                }
            } catch {}
            // Pauses before the next watch, so that one that fails at once does not spin. Cancellation ends the loop.
        } while (try? await Task.sleep(for: .milliseconds(100))) != nil
    }
}

private struct Customer: DurableBehavior, Equatable {
    static let kind = "customer"
    /// With 24 customers, each of three servers almost certainly owns one.
    static let count = 24

    enum Message: Codable {
        case order(Reply<Done>)
        case charged(Int, isDone: Bool)
    }

    var turns = 0
    var orders = 0
    /// The orders without an outcome.
    var open: [Int] = []
    var secondOutcomes = 0
    var notDone = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        turns += 1
        switch message {
        case .order(let reply):
            orders += 1
            open.append(orders)
            try turn.start(Charge(customer: turn.key, number: orders))
            reply()
        case .charged(let number, let isDone):
            if !open.contains(number) { secondOutcomes += 1 }
            if !isDone { notDone += 1 }
            open.removeAll { $0 == number }
        }
    }
}

private struct Charge: DurableJob {
    static let kind = "charge"
    let customer: String
    let number: Int

    func message(for outcome: JobOutcome<Done>) -> Customer.Message {
        .charged(number, isDone: outcome == .done(Done()))
    }
}

/// Sends one datagram, and waits up to a second for the answer "ok".
private func send(_ text: String, to service: String) async throws -> Done {
    let words = service.split(separator: ":").map(String.init)
    guard words.count == 2, let port = UInt16(words[1]) else { throw JobFailure("LOAD_PAYMENTS is not ADDRESS:PORT") }
    #if os(Linux)
        let descriptor = socket(AF_INET, Int32(SOCK_DGRAM.rawValue), 0)
    #else
        let descriptor = socket(AF_INET, SOCK_DGRAM, 0)
    #endif
    guard descriptor >= 0 else { throw Failure(description: "no socket: error \(errno)") }
    defer { close(descriptor) }
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = port.bigEndian
    address.sin_addr.s_addr = inet_addr(words[0])
    // SAFETY: each pointer is used only during its call, with the size of its value.
    let isSent = withUnsafePointer(to: address) {
        $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
            sendto(descriptor, text, text.utf8.count, 0, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) > 0
        }
    }
    var answer = [UInt8](repeating: 0, count: 2)
    // Polls, because the work must not block.
    for _ in 0..<(isSent ? 20 : 0) {
        try await Task.sleep(for: .milliseconds(50))
        guard recv(descriptor, &answer, 2, Int32(MSG_DONTWAIT)) > 0 else { continue }
        if answer == Array("ok".utf8) { return Done() }
        break
    }
    throw Failure(description: "the payment service has not confirmed the charge")
}
