import Conclave
import ConclaveClusterState

/// Applies `DrainLimit` to each wait of a graceful stop. Any thread may use it.
final class StopLimit: Sendable {
    enum Part {
        case program, references, membership
        /// The wait for stopping peers. Their hooks run after their program's deadline, so it keeps half the reserve.
        case peers
    }

    private struct State {
        var beganAt: Nanoseconds?
        var deadlines: [Part: Nanoseconds] = [:]
        var halfTime: Nanoseconds?
    }

    private let local: LocalServer
    private let localStatus: LocalStatus
    private let state = Guarded(State())

    private var checkInterval: Duration { min(.nanoseconds(local.times.tick), .milliseconds(100)) }

    init(_ local: LocalServer, _ localStatus: LocalStatus) {
        self.local = local
        self.localStatus = localStatus
    }

    /// The stops of peers that begin before this time belong to this one. Most of a short shutdown stays for hooks.
    var endOfSpread: Nanoseconds {
        let beganAt = state.withLock { $0.beganAt } ?? local.now
        let quarter = local.system.shutdownPlan?.deadline.map { Nanoseconds(count: $0).since(beganAt) / 4 }
        return beganAt + min(Nanoseconds(Duration.seconds(2)), quarter ?? .max)
    }

    /// When half of the time is over that a shutdown had left at the first call. Nil without a time limit.
    var halfTime: Nanoseconds? {
        let now = local.now
        let half = local.system.shutdownPlan?.deadline.map { now + Nanoseconds(count: $0).since(now) / 2 }
        return state.withLock { state in
            state.halfTime = state.halfTime ?? half
            return state.halfTime
        }
    }

    /// Returns the limit of a wait that begins now. The first call in a shutdown fixes the part's deadline.
    @discardableResult
    func begin(_ part: Part, waitsForMajority: Bool = false) -> DrainLimit {
        let now = local.now
        let reserve = part == .peers ? local.times.lease : 2 * local.times.lease
        let deadline = DrainLimit.deadline(in: local.system.shutdownPlan, reserve: reserve, at: now)
        return state.withLock { state in
            let beganAt = state.beganAt ?? now
            state.beganAt = beganAt
            state.deadlines[part] = state.deadlines[part] ?? deadline
            let needsMajorityAt = waitsForMajority ? .max : beganAt + local.times.lease
            return DrainLimit(deadline: state.deadlines[part], needsMajorityAt: needsMajorityAt, at: now)
        }
    }

    /// Waits for `work`. Cancels it and returns false if the stop must go on.
    ///
    /// - Parameters:
    ///   - patience: how long `progress` may stay the same, even within a shutdown's time.
    ///   - progress: without a time limit, it must change within 30 s.
    @discardableResult
    func wait(
        in part: Part,
        needsMajority: Bool = true,
        patience: Nanoseconds = .max,
        progress: @escaping @Sendable () -> UInt64 = { 0 },
        isHopeless: @escaping @Sendable () -> Bool = { false },
        for work: @escaping @Sendable () async -> Void
    ) async -> Bool {
        let first = begin(part, waitsForMajority: !needsMajority)
        return await withTaskGroup(of: Bool.self) { group in
            group.addTask {
                await work()
                return true
            }
            group.addTask { [self] in
                var limit = first
                var latest = progress()
                while !isHopeless(), (try? await local.system.clock.sleep(for: checkInterval)) != nil {
                    let now = local.now
                    if exchange(&latest, with: progress()) != latest { limit.recordProgress(at: now) }
                    // A shutdown may have followed the call of `stop`.
                    limit.deadline = begin(part).deadline
                    let hasMajority = localStatus.hasMajority
                    let reason = limit.reasonToGiveUp(
                        at: now,
                        hasMajority: hasMajority,
                        hasFailed: localStatus.isStopped
                    )
                    if reason != nil || now.since(limit.progressAt) >= patience { break }
                }
                return false
            }
            defer { group.cancelAll() }
            return await group.next() == true
        }
    }

    /// Like `wait`, for work that has its own limits against a stall.
    @discardableResult
    func waitForProgram(
        isHopeless: @escaping @Sendable () -> Bool = { false },
        _ work: @escaping @Sendable () async -> Void
    ) async -> Bool {
        await wait(in: .program, progress: { self.local.now.count }, isHopeless: isHopeless, for: work)
    }
}

extension Duration {
    /// The timeout of an ask whose wait has another limit.
    static var never: Duration { .seconds(Int32.max) }
}
