import ConclaveCluster

/// The benchmarks of durable actors. Each caller sends its next request when it has the answer to the last one.
struct DurableLoad {
    static let timeout = Duration.seconds(30)

    let cluster: ActorCluster

    /// Hosts the kinds, and reports the fewest shards that one server owns of any.
    func host() async throws -> Figures {
        _ = (try cluster.host(Cell.self), try cluster.host(Account.self))
        let kinds = try await cluster.durableActors.kinds()
        let members = cluster.status.members
        let shares = [Cell.kind, Account.kind].flatMap { name in
            members.map { member in kinds.first { $0.name == name }?.shards[member.id] ?? 0 }
        }
        return ["shards": Double(shares.min() ?? 0), "stored": Double(kinds.reduce(0) { $0 + $1.actorCount })]
    }

    /// Replaces the values of random keys, like `SET`. With `usesIDs`, each call has a new request id.
    func write(milliseconds: Int, callers: Int, keys: Int, sizeBytes: Int, usesIDs: Bool) async throws -> Figures {
        let cells = try cluster.host(Cell.self)
        return try await rate(milliseconds: milliseconds) { end in
            try await repeating(callers, until: end) { random in
                // A turn that changes nothing would write nothing.
                var value = [UInt8](repeating: 7, count: sizeBytes)
                withUnsafeBytes(of: random.next()) { value.replaceSubrange(0..<8, with: $0) }
                let key = "key:\(Int.random(in: 0..<keys, using: &random))"
                if usesIDs {
                    // 128 random bits, like a UUID.
                    let id = String(random.next(), radix: 16) + String(random.next(), radix: 16)
                    _ = try await cells.ask(key, requestID: id, timeout: Self.timeout) { .set(value, $0) }
                } else {
                    _ = try await cells.ask(key, timeout: Self.timeout) { .set(value, $0) }
                }
            }
        }
    }

    /// Moves money between random accounts. The time ends when every credit has been handled.
    func transfer(milliseconds: Int, callers: Int, keys: Int) async throws -> Figures {
        let accounts = try cluster.host(Account.self)
        return try await rate(milliseconds: milliseconds) { end in
            let count = try await repeating(callers, until: end) { random in
                let from = Int.random(in: 0..<keys, using: &random)
                let to = (from + Int.random(in: 1..<keys, using: &random)) % keys
                let isPaid = try await accounts.ask("key:\(from)", timeout: Self.timeout) {
                    .pay(1, to: "key:\(to)", $0)
                }
                guard isPaid else { throw Failure(description: "the account \(from) is empty") }
            }
            try await cluster.deliveredAll()
            return count
        }
    }

    /// Creates the actors with these numbers, each with a value of 16 bytes.
    func fill(_ numbers: Range<Int>, callers: Int) async throws -> Figures {
        let cells = try cluster.host(Cell.self)
        let value = [UInt8](repeating: 7, count: 16)
        _ = try await sum(of: callers) { caller in
            for number in stride(from: numbers.lowerBound + caller, to: numbers.upperBound, by: callers) {
                _ = try await cells.ask("key:\(number)", timeout: Self.timeout) { .set(value, $0) }
            }
            return 0
        }
        return [:]
    }
}

extension ActorCluster {
    /// Waits until no send between durable actors is on its way. Polls, because the public API has no such event.
    func deliveredAll() async throws {
        while try await durableActors.kinds().contains(where: { $0.waitingMessages > 0 }) {
            // Polls, because no event tells that the inboxes of real servers are empty.
            try await Task.sleep(for: .milliseconds(10))
        }
    }
}

private struct Account: DurableBehavior {
    static let kind = "account"
    enum Message: Codable {
        case credit(Int)
        case pay(Int, to: String, Reply<Bool>)
    }
    var balance = 1_000_000

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .credit(let amount): balance += amount
        case .pay(let amount, let other, let reply):
            guard amount <= balance else { return reply(false) }
            balance -= amount
            try turn.send(.credit(amount), to: Account.self, key: other)
            reply(true)
        }
    }
}
