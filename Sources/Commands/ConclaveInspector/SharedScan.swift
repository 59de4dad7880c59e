import Conclave
import ConclaveCluster
import ConclaveHTTP

/// The result of reading many actors.
protocol Scan: Sendable {
    /// How many it has read.
    var size: Int { get }
}

extension Scan {
    /// How long viewers share the result. It grows with the size, so scans take a bounded part of the processor's time.
    var lifetime: Duration { max(.seconds(1), .microseconds(100) * size) }
}

extension DurableInspection: Scan {}

/// Scans only when it is asked, and gives all viewers the same result.
///
/// There is one scan of the actors, and one of the inboxes and jobs. A scan of the actors asks 128 at a time, so that
/// the program's own work does not wait behind it. It keeps about 90 bytes for each actor, and two scans exist while
/// the newer one is made.
struct SharedScan<Value: Scan>: Behavior {
    enum Message: RoutineMessage, Sendable {
        case get(Reply<Value>)
        case finished(Result<Value, any Error>)
        /// Later questions must see a change that was just made.
        case outdated
        case unused
    }

    /// How long an expired result is kept, so that the next scan can compare with it.
    private static var keptFor: Duration { .seconds(30) }

    private let scan: @Sendable (_ previous: Value?) async throws -> Value
    private var latest: (value: Value, expiry: ActorClock.Instant, timer: ActorTimer)?
    private var isScanning = false
    /// Invariant: empty unless `isScanning`.
    private var waiting: [Reply<Value>] = []
    /// Not nil if the running scan is outdated: those who wait for its successor.
    private var later: [Reply<Value>]?

    init(_ scan: @escaping @Sendable (_ previous: Value?) async throws -> Value) { self.scan = scan }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .get(let reply):
            if let latest, context.system.clock.now < latest.expiry { return reply(latest.value) }
            guard waiting.count + (later?.count ?? 0) < HTTPConnection.maximumConnections else {
                return reply(throwing: HTTPRefusal.busy)
            }
            if later == nil { waiting.append(reply) } else { later?.append(reply) }
            if !isScanning { begin(context) }
        case .finished(let result):
            isScanning = false
            for reply in exchange(&waiting, with: later ?? []) { reply(with: result) }
            guard later.take() == nil else {
                if !waiting.isEmpty { begin(context) }
                return
            }
            guard case .success(let value) = result else { return }
            forget(context)
            let timer = context.after(value.lifetime + Self.keptFor, send: .unused)
            latest = (value, context.system.clock.now.advanced(by: value.lifetime), timer)
        case .outdated:
            forget(context)
            // A scan does not end when it is cancelled, so a restart would run beside it.
            if isScanning, later == nil { later = [] }
        case .unused: latest = nil
        }
    }

    private mutating func begin(_ context: borrowing Context<Message>) {
        isScanning = true
        context.run { [scan, previous = latest?.value] in
            try await scan(previous)
        } then: {
            .finished($0)
        }
    }

    private mutating func forget(_ context: borrowing Context<Message>) {
        if let timer = latest.take()?.timer { context.cancel(timer) }
    }
}
