internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
internal import Synchronization

/// A name server under virtual time, whose answers are slow, stale or missing.
///
/// An answer says where the name pointed when the lookup began. After a name has changed, each lookup may still get
/// the earlier answer until the cache has expired. For a new name, that answer is a failure.
final class NameServer: Resolver {
    private struct Entry {
        var machine: SocketAddress
        var earlier: SocketAddress?
        var expiresAt: UInt64
    }

    private struct State {
        var random: SimulationRandom
        var entries: [String: Entry] = [:]
        var isDown = false
    }

    /// This long after the last change of a name, each link has had a current answer.
    static let settlingTime = Duration.seconds(5)
    /// Each run draws the longest time of a lookup, and that of a cached answer.
    private static let longestLookups: [Duration] = [.milliseconds(1), .milliseconds(20), .milliseconds(500)]
    private static let cacheTimes: [Duration] = [.zero, .milliseconds(500), .seconds(3)]

    private let world: SimulatedWorld
    private let longestLookup: Duration
    private let cacheTime: Duration
    private let state: Mutex<State>

    init(_ simulation: Simulation) {
        var random = simulation.makeRandom()
        world = simulation.world
        longestLookup = Self.longestLookups[Int.random(in: Self.longestLookups.indices, using: &random)]
        cacheTime = Self.cacheTimes[Int.random(in: Self.cacheTimes.indices, using: &random)]
        state = Mutex(State(random: random))
    }

    /// Points `host` to the machine with this address. Returns false if it already points there.
    func point(_ host: String, to machine: SocketAddress) -> Bool {
        let expiresAt = world.now + cacheTime.nanoseconds
        return state.withLock { state in
            let earlier = state.entries[host]?.machine
            guard earlier != machine else { return false }
            state.entries[host] = Entry(machine: machine, earlier: earlier, expiresAt: expiresAt)
            return true
        }
    }

    /// For how long a lookup of `host` may still get the earlier answer.
    func remainingCacheTime(of host: String) -> Duration {
        let now = world.now
        return .nanoseconds(max(now, state.withLock { $0.entries[host]?.expiresAt } ?? 0) - now)
    }

    func knows(_ host: String) -> Bool { state.withLock { $0.entries[host] != nil } }

    /// While it is down, each lookup fails.
    func setDown(_ isDown: Bool) { state.withLock { $0.isDown = isDown } }

    func resolve(_ name: HostAddress, _ finish: @escaping @Sendable (Resolution) -> Void) {
        let now = world.now
        let (machine, delay): (SocketAddress?, Duration) = state.withLock { state in
            let delay = (.microseconds(100)...longestLookup).draw(&state.random)
            guard !state.isDown, let entry = state.entries[name.host] else { return (nil, delay) }
            let isStale = now < entry.expiresAt && state.random.happens(perMille: 900)
            return (isStale ? entry.earlier : entry.machine, delay)
        }
        let failure = UnresolvedName(host: name.host, reason: "no answer")
        let resolution: Resolution = machine.map { .success([$0.with(port: name.port)]) } ?? .failure(failure)
        world.at(now + delay.nanoseconds) { finish(resolution) }
    }
}
