import ConclaveSystem
import Dispatch

/// Keeps sockets open after their owners are done, until the other side has received their output.
///
/// If a closed socket has or gets input, the kernel resets the connection and drops the output that it still holds. So
/// this type closes only the sending side, and discards the input. It needs no actor system, which may end first.
final class ClosingSockets: @unchecked Sendable {
    // SAFETY: `closing` and `lastNumber` are only accessed on `queue`.
    private struct Entry {
        let socket: Socket
        let watch: any SocketWatch
        let group: Group?
    }

    /// Identifies the sockets of one listener.
    final class Group: Sendable {}

    /// A socket stays open for 2 to 30 s, unless the other side closes first. Sockets take at most a quarter of the
    /// process's descriptors, with one more for each watch.
    static let shared = ClosingSockets(
        interval: .seconds(2),
        checks: 15,
        limit: max(16, CurrentProcess.descriptorLimit / 8)
    )

    private let interval: DispatchTimeInterval
    private let checks: Int
    private let limit: Int
    private let queue = DispatchQueue(label: "conclave.closing")
    private var closing: [UInt64: Entry] = [:]
    private var lastNumber: UInt64 = 0

    /// - Parameters:
    ///   - interval: the time between two checks whether the other side has acknowledged all output.
    ///   - checks: after this many checks, the socket is closed anyway.
    ///   - limit: the maximum number of sockets. A further one is closed at once.
    init(interval: DispatchTimeInterval, checks: Int, limit: Int) {
        self.interval = interval
        self.checks = checks
        self.limit = limit
    }

    /// Takes over a connected socket that no watch observes.
    func add(_ socket: Socket, to group: Group? = nil) {
        socket.descriptor.shutDownOutput()
        guard Self.discardInput(of: socket) else { return }
        queue.async { [self] in
            guard closing.count < limit else { return }
            lastNumber += 1
            let number = lastNumber
            let watch = DispatchSocketEvents.shared.watch(socket, for: .readable) { [self] in
                queue.async { self.read(number) }
            }
            closing[number] = Entry(socket: socket, watch: watch, group: group)
            check(number, checksLeft: checks)
        }
    }

    /// Includes all earlier calls of `add`. No work on the queue blocks.
    func unacknowledgedBytes(of group: Group) -> Int {
        queue.sync {
            closing.values.reduce(0) { $0 + ($1.group === group ? $1.socket.descriptor.unacknowledgedBytes : 0) }
        }
    }

    private func read(_ number: UInt64) {
        guard let entry = closing[number] else { return }
        _ = entry.watch.take()
        // A Dispatch source also reports input that was left unread.
        if Self.discardInput(of: entry.socket) { entry.watch.rearm(for: .readable) } else { close(number) }
    }

    private func check(_ number: UInt64, checksLeft: Int) {
        queue.asyncAfter(deadline: .now() + interval) { [self] in
            guard checksLeft > 1, closing[number]?.socket.hasUnacknowledgedOutput == true else { return close(number) }
            check(number, checksLeft: checksLeft - 1)
        }
    }

    private func close(_ number: UInt64) { closing.removeValue(forKey: number)?.watch.cancel() }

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
