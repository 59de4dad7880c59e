import Conclave
import ConclaveSystem
import Dispatch
import Synchronization

/// Keeps sockets open after their owners are done, until the other side has received their output.
///
/// If a closed socket has or gets input, the kernel resets the connection and drops the output that it still holds. So
/// this type closes only the sending side, and discards the input. It needs no actor system, which may end first.
final class ClosingSockets: @unchecked Sendable {
    // SAFETY: `closing`, `watchedCount` and `lastNumber` are only accessed on `queue`.
    private struct Entry {
        let socket: Socket
        /// Nil above the limit, because a watch takes another descriptor. Only the checks read such a socket.
        let watch: (any SocketWatch)?
        let group: Group?
        var leftBytes = Int.max
        /// When `leftBytes` last changed.
        var lastProgress = DispatchTime.now()
    }

    /// The sockets of one listener.
    final class Group: Sendable {
        /// Relaxed: the listener needs no exact number.
        fileprivate let excess = Atomic(0)
        fileprivate let simulated = Mutex<[any SimulatedSocket]>([])

        /// The sockets above the limit. They count as connections of the listener, which thus limits them.
        var excessCount: Int { excess.load(ordering: .relaxed) }
    }

    /// Watched sockets take at most a quarter of the process's descriptors, with one more for each watch.
    static let shared = ClosingSockets(
        interval: .seconds(2),
        stallLimit: .seconds(30),
        limit: max(16, CurrentProcess.descriptorLimit / 8)
    )

    private let interval: Duration
    private let stallLimit: Duration
    private let limit: Int
    private let queue = DispatchQueue(label: "conclave.closing")
    private var closing: [UInt64: Entry] = [:]
    private var watchedCount = 0
    private var lastNumber: UInt64 = 0

    /// - Parameters:
    ///   - interval: the time between two checks whether the other side has acknowledged all output.
    ///   - stallLimit: a socket is closed anyway if the other side has acknowledged nothing for this time.
    ///   - limit: the maximum number of watched sockets.
    init(interval: Duration, stallLimit: Duration, limit: Int) {
        self.interval = interval
        self.stallLimit = stallLimit
        self.limit = limit
    }

    /// Takes over a connected socket that no watch observes.
    ///
    /// - Parameter isPromised: keeps the socket even above the limit, where any other is closed at once.
    func add(_ socket: Socket, to group: Group? = nil, isPromised: Bool = false) {
        if let simulated = socket.simulated {
            group?.simulated.withLock { $0 = $0.filter { $0.unacknowledgedBytes > 0 } + [simulated] }
            return simulated.linger()
        }
        socket.shutDownOutput()
        guard Self.discardInput(of: socket) else { return }
        queue.async { [self] in
            lastNumber += 1
            let number = lastNumber
            if watchedCount < limit {
                let watch = DispatchSocketEvents.shared.watch(socket, for: .readable) { [self] in
                    queue.async { self.read(number) }
                }
                watchedCount += 1
                closing[number] = Entry(socket: socket, watch: watch, group: group)
                check(number, after: interval)
            } else if isPromised {
                group?.excess.add(1, ordering: .relaxed)
                closing[number] = Entry(socket: socket, watch: nil, group: group)
                // Most clients are fast, and must not hold a descriptor for a whole interval.
                check(number, after: .milliseconds(1))
            }
        }
    }

    /// Includes all earlier calls of `add`. No work on the queue blocks.
    func unacknowledgedBytes(of group: Group) -> Int {
        let simulated = group.simulated.withLock { $0 }
        guard simulated.isEmpty else { return simulated.reduce(0) { $0 + $1.unacknowledgedBytes } }
        return queue.sync {
            closing.values.reduce(0) { $0 + ($1.group === group ? $1.socket.descriptor.unacknowledgedBytes : 0) }
        }
    }

    private func read(_ number: UInt64) {
        guard let entry = closing[number] else { return }
        _ = entry.watch?.take()
        // A Dispatch source also reports input that was left unread.
        if Self.discardInput(of: entry.socket) { entry.watch?.rearm(for: .readable) } else { close(number) }
    }

    private func check(_ number: UInt64, after delay: Duration) {
        queue.asyncAfter(deadline: .now() + .nanoseconds(Int(delay.nanoseconds))) { [self] in
            guard var entry = closing[number], Self.discardInput(of: entry.socket) else { return close(number) }
            let leftBytes = entry.socket.descriptor.unacknowledgedBytes
            if exchange(&entry.leftBytes, with: leftBytes) != leftBytes { entry.lastProgress = .now() }
            let end = entry.lastProgress + .nanoseconds(Int(stallLimit.nanoseconds))
            guard leftBytes > 0, .now() < end else { return close(number) }
            closing[number] = entry
            check(number, after: min(delay * 2, interval))
        }
    }

    private func close(_ number: UInt64) {
        guard let entry = closing.removeValue(forKey: number) else { return }
        if let watch = entry.watch {
            watch.cancel()
            watchedCount -= 1
        } else {
            entry.group?.excess.subtract(1, ordering: .relaxed)
        }
    }

    /// Reads at most 256 KB. Returns false if the input has ended.
    private static func discardInput(of socket: Socket) -> Bool {
        withUnsafeTemporaryAllocation(byteCount: 16 << 10, alignment: 1) { buffer in
            for _ in 0..<16 {
                switch socket.receive(into: buffer) {
                case .bytes: continue
                case .wouldBlock: return true
                case .endOfStream, .failed: return false
                }
            }
            return true
        }
    }
}
