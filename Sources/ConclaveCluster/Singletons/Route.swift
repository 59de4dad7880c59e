import Conclave
import ConclaveRemote

/// The steward's view of a `Route`.
protocol AnyRoute: AnyObject, Sendable {
    /// Sends all further messages to `address`. The steward gets `targetEnded` when that reference ends.
    func open(
        to address: RemoteAddress,
        _ remote: RemoteNode,
        _ name: ClusterName,
        _ context: borrowing Context<Steward.Message>
    ) -> Monitor
    /// Makes further messages wait.
    func pause()
    /// Whether a message from before `pause` has not left yet. When it has, the steward gets `check`.
    var isDraining: Bool { get }
    /// Keeps `marker` until the messages that wait now have left.
    func keepBehindMail(_ marker: MailMarker)
    /// Turns the waiting messages into dead letters.
    func close()
}

/// A router, and the instance that it currently sends to.
final class Route<Message: Codable & Sendable>: AnyRoute {
    private static var bufferedMessages: Int { 10_000 }

    let router: ActorRef<Message>
    private let gate = RouteGate<Message>()

    init(_ parts: ClusterParts, steward: ActorRef<Steward.Message>) throws {
        var options = SpawnOptions(mailbox: .bounded(Self.bufferedMessages, overflow: .suspendSender))
        // A shutdown stops the router before the cluster, which can then still carry its mail.
        (options.stopsAfterMail, options.shutdown) = (true, .timeout(.nanoseconds(parts.times.patience)))
        router = try parts.system.spawn(options: options) { [gate] in SingletonRouter(gate: gate, steward: steward) }
    }

    func open(
        to address: RemoteAddress,
        _ remote: RemoteNode,
        _ name: ClusterName,
        _ context: borrowing Context<Steward.Message>
    ) -> Monitor {
        let target = remote.resolve(address, of: Message.self)
        gate.setTarget(target)
        return context.monitor(target) { _ in .targetEnded(name) }
    }

    func pause() { gate.setTarget(nil) }

    var isDraining: Bool { gate.isDraining }

    func keepBehindMail(_ marker: MailMarker) { ActorHandle(router).keepBehindMail(marker) }

    func close() { ActorHandle(router).stopAtOnce() }
}

/// Where a router sends. The steward sets the target. A target that has ended is forgotten at once, because the router
/// could turn all its messages into dead letters before the steward learns of the end.
final class RouteGate<Message: Sendable>: Sendable {
    private struct State {
        var target: ActorRef<Message>?
        var isSending = false
        /// The router, while it waits for a target.
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Guarded(State())

    var isDraining: Bool { state.withLock { $0.isSending && $0.target == nil } }

    func setTarget(_ target: ActorRef<Message>?) {
        let (waiter, previous) = state.withLock { ($0.waiter.take(), exchange(&$0.target, with: target)) }
        waiter?.resume()
        // The last reference is not released under the lock.
        withExtendedLifetime(previous) {}
    }

    /// Returns the target, if there is one. The caller then sends one message and calls `endSending`.
    func beginSending() -> ActorRef<Message>? {
        while true {
            let target = state.withLock {
                $0.isSending = $0.target != nil
                return $0.target
            }
            guard let target, ActorHandle(target).isKnownToHaveEnded else { return target }
            forget(target)
        }
    }

    /// The caller has a reference to `ended`, so the last one is not released under the lock.
    func forget(_ ended: ActorRef<Message>) { state.withLock { if $0.target == ended { $0.target = nil } } }

    /// Returns whether the route was paused meanwhile.
    func endSending() -> Bool {
        state.withLock {
            $0.isSending = false
            return $0.target == nil
        }
    }

    func waitForChange() async throws {
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let waits = state.withLock { state in
                    if state.target == nil, !Task.isCancelled { state.waiter = continuation }
                    return state.waiter != nil
                }
                if !waits { continuation.resume() }
            }
        } onCancel: {
            state.withLock { $0.waiter.take() }?.resume()
        }
        try Task.checkCancellation()
    }
}

/// Forwards one message after the other. While it waits for a target or for room, its mailbox is the buffer.
struct SingletonRouter<Message: Sendable>: AsyncBehavior {
    let gate: RouteGate<Message>
    let steward: ActorRef<Steward.Message>

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async {
        let (sent, kept) = (copy message, copy message)
        var target = gate.beginSending()
        do {
            while target == nil {
                try await gate.waitForChange()
                target = gate.beginSending()
            }
            try await target?.sendWhenRoom(sent)
        } catch is CancellationError {
            // The router is ending, so the message becomes a dead letter like those behind it.
            context.myself.send(kept)
        } catch {
            // The message is a dead letter already. A connection refuses messages before its proxies end.
            if error is SendError, let target { gate.forget(target) }
        }
        if gate.endSending() { steward.send(.check) }
    }
}
