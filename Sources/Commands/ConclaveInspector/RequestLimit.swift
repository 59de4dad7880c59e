import ConclaveHTTP
import Synchronization

/// Limits how many requests do something at the same time.
final class RequestLimit: Sendable {
    private let limit: Int
    private let running = Mutex(0)

    init(_ limit: Int) { self.limit = limit }

    /// - Throws: `HTTPRefusal.busy` above the limit, or what `body` throws.
    func run<Value>(_ body: () async throws -> Value) async throws -> Value {
        let isAdmitted = running.withLock { count in
            guard count < limit else { return false }
            count += 1
            return true
        }
        guard isAdmitted else { throw HTTPRefusal.busy }
        defer { running.withLock { $0 -= 1 } }
        return try await body()
    }
}
