import Conclave

/// Limits the output that the kernel holds for the slow clients of one port.
///
/// Linux takes megabytes for each client that does not read, and charges them to the server's control group. So our
/// servers give each socket a short queue, see `Socket.limitUnsentBytes`, and pay for a longer one from this budget.
/// Times are monotonic nanoseconds.
package final class SendQueueBudget: Sendable {
    /// The most that Linux takes for one socket, with its default settings.
    package static let longestQueueBytes = 4 << 20
    /// With its default settings, Linux discards the output of a closed socket within this time if none is read.
    private static let lingerNanoseconds: UInt64 = 360_000_000_000

    private struct State {
        var freeBytes: Int
        /// The queues of closed sockets, oldest first.
        var lingering: ArraySlice<(bytes: Int, until: UInt64)> = []
    }

    private let state: Guarded<State>
    package let limitBytes: Int

    package init(limitBytes: Int) {
        self.limitBytes = limitBytes
        state = Guarded(State(freeBytes: limitBytes))
    }

    /// Takes nothing and returns false if all queues would exceed the limit by more than `overdraftBytes`.
    package func take(_ bytes: Int, now: UInt64, overdraftBytes: Int = 0) -> Bool {
        state.withLock { state in
            while let queue = state.lingering.first, queue.until <= now {
                state.freeBytes += queue.bytes
                state.lingering.removeFirst()
            }
            guard bytes - state.freeBytes <= overdraftBytes else { return false }
            state.freeBytes -= bytes
            return true
        }
    }

    package func release(_ bytes: Int) { state.withLock { $0.freeBytes += bytes } }

    /// Releases `bytes` later, because the kernel does not report when the queue of a closed socket is free.
    package func release(_ bytes: Int, ofSocketClosedAt now: UInt64) {
        guard bytes > 0 else { return }
        state.withLock { $0.lingering.append((bytes: bytes, until: now + Self.lingerNanoseconds)) }
    }
}
