import Synchronization

package struct Readiness: OptionSet, Hashable, Sendable {
    package let rawValue: UInt32
    @inlinable package init(rawValue: UInt32) { self.rawValue = rawValue }

    /// Bytes, the end of the stream, an error or a connection to accept.
    package static let readable = Readiness(rawValue: 1)
    /// Space for bytes to send, or the end of an attempt to connect.
    package static let writable = Readiness(rawValue: 2)
    /// The other side has closed, or the connection failed. The owner must read until it sees the end or the error,
    /// even after a short read.
    package static let hangUp = Readiness(rawValue: 4)
}

/// Watches sockets and notifies their owners when they are ready.
///
/// A notification carries nothing: the owner calls `SocketWatch.take` to find out what happened. There is no second
/// notification before that, so a mailbox holds at most one for each socket. All methods may be called on any thread.
package protocol SocketEvents: AnyObject, Sendable {
    /// - Parameters:
    ///   - interest: what to report at first. See `SocketWatch.rearm`.
    ///   - notify: called when the socket becomes ready, perhaps before this method returns. Must not block.
    func watch(
        _ socket: Socket,
        for interest: Readiness,
        notify: @escaping @Sendable () -> Void
    ) throws(SocketError) -> any SocketWatch
}

/// Watches one socket. Its methods are called by one thread at a time.
package protocol SocketWatch: AnyObject, Sendable {
    /// What the socket has become ready for since the last call. May be empty.
    ///
    /// The owner calls this once for each notification, *before* it reads or writes. Later events trigger a new
    /// notification.
    func take() -> Readiness

    /// Sets the events to report from now on. The owner calls this after handling the result of `take`.
    ///
    /// - Precondition: before it waits for `readable`, the owner has read until a read would block or was short. Before
    ///   it waits for `writable`, it has written until a write would block. If it stopped earlier, it calls `again`
    ///   instead.
    func rearm(for interest: Readiness)

    /// Notifies as if the socket had become ready, for an owner that stopped early to let other actors have their turn.
    func again(_ readiness: Readiness)

    /// Stops watching. One more notification may arrive, for which `take` is empty. The watch keeps its socket open
    /// until then. Idempotent.
    func cancel()
}

/// Readiness events that the socket's owner has not taken yet.
struct PendingReadiness: ~Copyable {
    private let bits = Atomic<UInt32>(0)

    /// Returns true if nothing was pending, so the owner must be notified.
    func add(_ readiness: Readiness) -> Bool {
        bits.bitwiseOr(readiness.rawValue, ordering: .acquiringAndReleasing).oldValue == 0
    }

    func take() -> Readiness {
        Readiness(rawValue: bits.exchange(0, ordering: .acquiringAndReleasing))
    }
}
