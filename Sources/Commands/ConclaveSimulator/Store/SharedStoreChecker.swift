internal import ConclaveActorSimulation
internal import ConclaveKeyValue
internal import ConclaveSimulation
internal import Synchronization

/// The checker of one run, which all its servers and clients share. A violation fails the simulation.
final class SharedStoreChecker: Sendable {
    /// The true time of day when a run starts.
    static let epoch: UnixMilliseconds = 1_800_000_000_000

    private let checker = Mutex(StoreChecker())
    private let fail: @Sendable (String) -> Void
    private let elapsed: @Sendable () -> Duration

    init(_ simulation: Simulation) {
        fail = { [weak simulation] in simulation?.fail($0) }
        elapsed = { [weak simulation] in simulation?.time ?? .zero }
    }

    /// The true time of day.
    var now: UnixMilliseconds { Self.epoch + Self.milliseconds(elapsed()) }

    func with<Value: Sendable>(_ body: (inout StoreChecker) -> Value) -> Value { checker.withLock { body(&$0) } }

    func check(_ body: (inout StoreChecker) -> String?) { if let violation = with(body) { fail(violation) } }

    /// A time that is ahead would make keys expire early.
    func check(time: UnixMilliseconds) {
        let lead = time - now
        guard lead > Self.milliseconds(WorkloadSetting.allowedLead) else { return }
        fail("expiry: the store's time is \(lead) ms ahead")
    }

    private static func milliseconds(_ duration: Duration) -> Int64 {
        duration.components.seconds * 1000 + duration.components.attoseconds / 1_000_000_000_000_000
    }
}
