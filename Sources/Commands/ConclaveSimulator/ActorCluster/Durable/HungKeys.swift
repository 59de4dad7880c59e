import ConclaveSimulation
import Synchronization

/// The keys whose handlers do not return for a while, on any server.
final class HungKeys: Sendable {
    private let now: @Sendable () -> Duration
    /// When each hang ends, by kind and key.
    private let ends = Mutex<[String: [String: Duration]]>([:])

    init(_ simulation: Simulation) { now = { [weak simulation] in simulation?.time ?? .zero } }

    func hang(_ key: String, kind: String, for duration: Duration) {
        ends.withLock { [end = now() + duration] in $0[kind, default: [:]][key] = end }
    }

    /// Nil unless the key hangs.
    func remainingTime(of key: String, kind: String) -> Duration? {
        guard let end = ends.withLock({ $0[kind]?[key] }), case let now = now(), end > now else { return nil }
        return end - now
    }
}
