import ConclaveSystem
import Dispatch
import Synchronization

/// Watches sockets with Dispatch sources on one serial queue.
///
/// A source keeps firing while there is input, so it is suspended when it fires and resumed by `rearm`.
package final class DispatchSocketEvents: SocketEvents {
    private let queue = DispatchQueue(label: "conclave.socket-events")

    static let shared = DispatchSocketEvents()

    package init() {}

    package func watch(
        _ socket: Socket,
        for interest: Readiness,
        notify: @escaping @Sendable () -> Void
    ) -> any SocketWatch {
        let watch = DispatchWatch(socket, mayHangUp: true, queue: queue, notify: notify)
        watch.rearm(for: interest)
        return watch
    }

    /// Watches an epoll set, from the first `rearm` on.
    func watch(set: Socket, notify: @escaping @Sendable () -> Void) -> any SocketWatch {
        DispatchWatch(set, mayHangUp: false, queue: queue, notify: notify)
    }
}

private final class DispatchWatch: SocketWatch {
    private struct Source: ~Copyable {
        enum State {
            /// Not made yet, because a source that was never activated must not be released.
            case absent
            case armed(any DispatchSourceProtocol)
            /// Suspended since it fired. It must be resumed before it is released.
            case fired(any DispatchSourceProtocol)
        }
        var state = State.absent
    }

    private struct State: ~Copyable {
        var reading = Source()
        var writing = Source()
        var isCancelled = false
    }

    private let socket: Socket
    private let mayHangUp: Bool
    private let queue: DispatchQueue
    private let notify: @Sendable () -> Void
    private let pending = PendingReadiness()
    private let state = Mutex(State())

    init(_ socket: Socket, mayHangUp: Bool, queue: DispatchQueue, notify: @escaping @Sendable () -> Void) {
        self.socket = socket
        self.mayHangUp = mayHangUp
        self.queue = queue
        self.notify = notify
    }

    func take() -> Readiness {
        let isCancelled = state.withLock { $0.isCancelled }
        let readiness = pending.take()
        return isCancelled ? [] : readiness
    }

    func again(_ readiness: Readiness) {
        guard !state.withLock({ $0.isCancelled }) else { return }
        if pending.add(readiness) { notify() }
    }

    func rearm(for interest: Readiness) {
        state.withLock { state in
            guard !state.isCancelled else { return }
            if interest.contains(.readable) { arm(&state.reading, .readable) }
            if interest.contains(.writable) { arm(&state.writing, .writable) }
        }
    }

    func cancel() {
        state.withLock { state in
            guard !state.isCancelled else { return }
            state.isCancelled = true
            Self.cancel(&state.reading)
            Self.cancel(&state.writing)
        }
    }

    private func arm(_ source: inout Source, _ kind: Readiness) {
        switch source.state {
        case .armed:
            return
        case .fired(let fired):
            source.state = .armed(fired)
            fired.resume()
        case .absent:
            let set = makeSet(following: kind)
            let descriptor = (set ?? socket).descriptor.rawValue
            let made: any DispatchSourceProtocol =
                kind == .readable || set != nil
                ? DispatchSource.makeReadSource(fileDescriptor: descriptor, queue: queue)
                : DispatchSource.makeWriteSource(fileDescriptor: descriptor, queue: queue)
            // The handlers keep the watch and the descriptors alive until the source is cancelled.
            made.setEventHandler { self.fired(kind) }
            made.setCancelHandler { withExtendedLifetime((self.socket, set)) {} }
            source.state = .armed(made)
            made.activate()
        }
    }

    /// An epoll set that is readable while the socket is ready. Nil on macOS, and if no descriptor is left.
    ///
    /// Unlike a socket, an epoll set never hangs up.
    private func makeSet(following kind: Readiness) -> Socket? {
        guard Platform.dispatchMishandlesHangUps, mayHangUp, let epoll = try? Epoll() else { return nil }
        let set = Socket(adopting: epoll.descriptor)
        do { try epoll.follow(socket.descriptor, writing: kind == .writable) } catch { return nil }
        return set
    }

    private func fired(_ kind: Readiness) {
        let isLive = state.withLock { state in
            guard !state.isCancelled else { return false }
            if kind == .readable { Self.suspend(&state.reading) } else { Self.suspend(&state.writing) }
            return true
        }
        if isLive, pending.add(kind) { notify() }
    }

    private static func suspend(_ source: inout Source) {
        guard case .armed(let armed) = source.state else { return }
        armed.suspend()
        source.state = .fired(armed)
    }

    private static func cancel(_ source: inout Source) {
        switch source.state {
        case .absent: break
        case .armed(let armed): armed.cancel()
        case .fired(let fired):
            fired.cancel()
            fired.resume()
        }
        source.state = .absent
    }
}
