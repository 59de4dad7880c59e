// A lock for sections of a few instructions. The toolchain's Mutex is slow under contention on Linux.

internal import ConclavePlatform
internal import ConclaveSystem
internal import Synchronization

/// A lock for sections that neither block nor call out. A waiting thread spins briefly, then sleeps: under real-time
/// priorities the holder may only get a processor if the waiting thread gives up its own.
///
/// The process does not survive a trap in such a section, for example a stack overflow. See `conclave_enter_section`.
@usableFromInline
struct SpinLock: ~Copyable, Sendable {
    private enum State {
        static var free: UInt32 { 0 }
        static var held: UInt32 { 1 }
    }
    private let state = Atomic<UInt32>(State.free)
    /// The number of threads that sleep, or are about to, until the lock is free.
    private let sleepers = Atomic<UInt32>(0)

    func withLock<Result: ~Copyable, Failure: Error>(
        _ body: () throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result {
        lock()
        defer { unlock() }
        return try body()
    }

    @usableFromInline
    func lock() {
        conclave_enter_section()
        // Acquiring: we see what the previous holder wrote before its releasing store.
        if state.exchange(State.held, ordering: .acquiring) != State.free { lockContended() }
    }

    /// The object that contains the lock must outlive this call, although another thread may take the lock before the
    /// call returns.
    @usableFromInline
    func unlock() {
        state.store(State.free, ordering: .releasing)
        // Relaxed: a full fence would cost as much as the lock. A missed sleeper wakes after a timeout.
        if sleepers.load(ordering: .relaxed) != 0 { wakeSleeper() }
        conclave_leave_section()
    }

    /// Like `lock`, for threads that take the lock again and again. After a collision the caller backs off, so that
    /// the other thread gets many turns while the memory is in its cache.
    @usableFromInline
    func lockWithBackoff() {
        conclave_enter_section()
        // Acquiring: see `lock`.
        if state.exchange(State.held, ordering: .acquiring) == State.free { return }
        Pause.backOff()
        lockContended()
    }

    @inline(never)
    private func lockContended() {
        var pause = Pause()
        repeat {
            while state.load(ordering: .relaxed) != State.free {
                if pause.isShort { pause.wait() } else { sleep() }
            }
        } while state.exchange(State.held, ordering: .acquiring) != State.free
    }

    private func sleep() {
        // Relaxed: see `unlock`.
        sleepers.add(1, ordering: .relaxed)
        withUnsafePointer(to: state) { SystemThread.sleep(while: $0, is: State.held, timeoutNanoseconds: Pause.sleep) }
        sleepers.subtract(1, ordering: .relaxed)
    }

    @inline(never)
    private func wakeSleeper() { withUnsafePointer(to: state) { SystemThread.wake(sleeperOn: $0) } }
}

/// Backs off while another thread finishes a few instructions.
///
/// The thread first spins, then yields, then sleeps. Yielding alone gives no processor to a thread of lower priority.
@usableFromInline
struct Pause {
    private static var spins: Int { 100 }
    private static var yields: Int { 16 }
    /// Nanoseconds.
    static var sleep: UInt64 { 1_000_000 }

    private var rounds = 0

    /// Whether the next wait is a spin or a yield.
    var isShort: Bool { rounds < Self.spins + Self.yields }

    /// Spins for about a microsecond, and touches no memory.
    @usableFromInline
    static func backOff() { for _ in 0..<64 { conclave_cpu_relax() } }

    /// Lets other threads that wait for this processor run first.
    static func offerProcessor() { SystemThread.yield() }

    mutating func wait() {
        rounds += 1
        if rounds <= Self.spins { return conclave_cpu_relax() }
        if rounds <= Self.spins + Self.yields { return Self.offerProcessor() }
        SystemThread.sleep(for: .nanoseconds(Self.sleep / 10))
    }
}
