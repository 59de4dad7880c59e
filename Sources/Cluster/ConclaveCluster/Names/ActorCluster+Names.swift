public import Conclave
import ConclaveRemote
import RaftCore
import Synchronization

extension ActorCluster {
    /// Gives an actor of this process a name that no other actor of the cluster has.
    ///
    /// Returns when a majority has the name on disk. The actor keeps it across its restarts, until it is
    /// unregistered. The name is freed shortly after the actor ends. If this server's lease ends, the actor is killed
    /// and loses the name. If its supervisor then restarts it, it has no name until it is registered again.
    /// Registering an actor that has the name changes nothing, so an actor can register itself at each start.
    /// It can also do so with a new `mapping` of the same message type. That replaces the earlier mapping as soon as
    /// the call begins, also for the references that other servers have found under this name.
    ///
    /// If the name's actor has ended, the call waits until the name is free. If that actor's server does not answer,
    /// it waits up to three leases (6 s by default) for the server's eviction.
    ///
    /// A cluster holds at most 1,000,000 names.
    ///
    /// - Parameters:
    ///   - actor: may have several names.
    ///   - name: 1 to 255 bytes.
    ///   - timeout: includes the wait for a majority and for this server's lease.
    /// - Returns: a fencing token, which is higher than that of every earlier holder of the name.
    /// - Throws: `ClusterError`, with `invalid` if the actor has ended; `CancellationError`. The actor then does not
    ///   keep the name: a registration that is committed late is undone.
    @discardableResult
    public func register<Message: Codable & Sendable>(
        _ actor: ActorRef<Message>,
        as name: String,
        timeout: Duration = .seconds(10)
    ) async throws -> UInt64 {
        let name = try ClusterName(name)
        let address = remote.export(actor, named: name.bytes)
        guard address.server == id, address.process == parts.process else {
            throw ClusterError(.invalid, "the actor for \(name) lives in another process. Register it there")
        }
        let stored = try address.stored()
        func checkIsAlive() throws {
            guard ActorHandle(actor).isKnownToHaveEnded else { return }
            guard !parts.isStopped else { throw ClusterError.stopped }
            throw ClusterError(.invalid, "the actor for \(name) has ended, or has lost its lease. Register a new actor")
        }
        let start = system.clock.now
        var remaining: Duration { max(timeout - start.duration(to: system.clock.now), .zero) }
        while true {
            try checkIsAlive()
            do {
                let token = try await change(name, remaining) { .register($0, name, stored, actor, $1) }
                // The actor may have ended while the call waited for a lease. Its end frees the name.
                try checkIsAlive()
                return token
            } catch let refusal as ClusterError where refusal.reason == .nameTaken {
                guard try await becomesFree(name, within: remaining) else { throw refusal }
            }
        }
    }

    /// Frees a name that an actor of this server has, without affecting the actor. Does nothing for other names.
    ///
    /// - Throws: `ClusterError` or `CancellationError`. The name may then still be freed.
    public func unregister(_ name: String, timeout: Duration = .seconds(10)) async throws {
        let name = try ClusterName(name)
        _ = try await change(name, timeout) { .unregister($0, name, $1) }
    }

    /// Returns the actor with this name. Sees every registration that returned before the call, on any server.
    ///
    /// The reference belongs to that actor, and does not follow the name. If it ends with `noConnection`, find the name
    /// again. Messages of another type than the actor's become dead letters.
    ///
    /// - Parameters:
    ///   - name: 1 to 255 bytes.
    ///   - type: the actor's messages.
    ///   - timeout: includes the wait for a majority and for a connection to the actor's server.
    /// - Throws: `ClusterError`, with `notFound` if no actor has the name; `CancellationError`.
    public func find<Message: Codable & Sendable>(
        _ name: String,
        of type: Message.Type,
        timeout: Duration = .seconds(10)
    ) async throws -> ActorRef<Message> {
        try await find(name, of: type, timeout: timeout, waitsForConnection: true)
    }

    func find<Message: Codable & Sendable>(
        _ name: String,
        of type: Message.Type,
        timeout: Duration,
        waitsForConnection: Bool
    ) async throws -> ActorRef<Message> {
        let name = try ClusterName(name)
        let start = system.clock.now
        let pause = Duration.nanoseconds(parts.times.tick)
        var remaining: Duration { timeout - start.duration(to: system.clock.now) }
        while true {
            guard case .bound(let binding) = try await query(.name(name.bytes), timeout: max(remaining, .zero)),
                let address = RemoteAddress(stored: binding.address)
            else { throw ClusterError(.notFound, "no actor has the name \(name)") }
            if parts.reaches(address.server, process: address.process) { return remote.resolve(address, of: type) }
            // The connection may be about to open, or the name about to be freed.
            guard waitsForConnection, remaining > pause * 2 else {
                throw ClusterError(.unreachable, "the actor \(name) is on \(address.server), which is not connected")
            }
            do { try await system.clock.sleep(for: pause) } catch { throw callError(timedOut: false) }
        }
    }

    private func change(
        _ name: ClusterName,
        _ timeout: Duration,
        _ message: @Sendable (NameClaims.Request, Reply<UInt64>) -> NameKeeper.Message
    ) async throws -> UInt64 {
        // Relaxed: only the uniqueness of the number matters.
        let request = lastRequest.add(1, ordering: .relaxed).newValue
        do {
            return try await actors.names.ask(timeout: timeout) { message(request, $0) }
        } catch let refusal as ClusterError {
            throw refusal
        } catch {
            actors.names.send(.abandon(request, name))
            if case AskError.timeout = error { throw callError(timedOut: true) }
            throw callError(timedOut: false)
        }
    }
}
