import Foundation

/// A lock with a lease and a fencing token. The article "A lock with a lease" explains why each step is safe.
struct LeasedLock {
    struct Grant {
        let owner: String
        /// Greater than the token of every earlier grant.
        let token: Int
    }

    let name: String
    let cluster: Cluster

    /// Returns nil if the lock is taken, or if the attempt fails.
    func acquire(milliseconds: Int) async throws -> Grant? {
        // Each attempt is a new owner, so that an earlier attempt that is applied late cannot pass for this one.
        let owner = UUID().uuidString
        let commands = ["MULTI", "SET \(name) \(owner) NX PX \(milliseconds)", "INCR \(name):token", "EXEC"]
        guard let replies = try await cluster.send(commands)?.suffix(2) else {
            // The transaction may have been applied. Release the lock, so that other clients need not wait.
            try await release(owner: owner)
            return nil
        }
        guard replies.first == "+OK", let token = replies.last.flatMap({ Int($0.dropFirst()) }) else { return nil }
        return Grant(owner: owner, token: token)
    }

    /// Returns false if the lease has expired.
    func renew(owner: String, milliseconds: Int) async throws -> Bool {
        try await cluster.insist("SET \(name) \(owner) IFEQ \(owner) PX \(milliseconds)") == ["+OK"]
    }

    /// Does nothing if the lock has another owner.
    func release(owner: String) async throws {
        _ = try await cluster.insist("DELEX \(name) IFEQ \(owner)")
    }
}

/// What the lock protects. It does not ask the cluster: it only remembers the greatest token.
struct Document {
    private(set) var text = ""
    private var greatestToken = 0

    /// Returns false if a later owner has written.
    mutating func write(_ text: String, token: Int) -> Bool {
        guard token >= greatestToken else { return false }
        self.text = text
        greatestToken = token
        return true
    }
}
