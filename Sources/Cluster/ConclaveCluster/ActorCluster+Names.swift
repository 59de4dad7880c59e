public import Conclave
import ConclaveClusterState
import ConclaveRemote
import RaftCore
import Synchronization

extension ActorCluster {
    /// Gives an actor of this process a name that no other actor of the cluster has.
    ///
    /// ```swift
    /// let cart = try system.spawn { Cart() }
    /// try await cluster.register(cart, as: "carts/42")
    /// ```
    ///
    /// Returns when a majority has the name on disk. The actor keeps it across its restarts, until it is
    /// unregistered. The name is freed shortly after the actor ends. If this server's lease ends, the actor is killed
    /// and loses the name, and all its references end. If its supervisor would restart it, a new actor takes its place,
    /// which has no name until it is registered.
    /// Registering an actor that has the name changes nothing, so an actor can register itself at each start.
    /// If a `mapping` has the name, the actor can register another one with the same message type. Once that call has
    /// returned, `find` returns the new mapping. If it throws, the earlier mapping keeps the name.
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
        let reference = AnyReference(actor)
        func checkIsAlive(isRegistered: Bool = false) throws {
            guard ActorHandle(actor).isKnownToHaveEnded else { return }
            guard !localStatus.isStopped else { throw ClusterError.stopped }
            let text = "the actor for \(name) has ended, or has lost its lease. Register a new actor"
            var failure = ClusterError(.invalid, text)
            failure.mayFollowCommits = isRegistered
            throw failure
        }
        let start = system.clock.now
        var remaining: Duration { max(timeout - start.duration(to: system.clock.now), .zero) }
        while true {
            let stored = try mappedNames.address(of: name, for: reference) ?? ownAddress(of: actor, for: name)
            try checkIsAlive()
            do {
                let token = try await change(name, remaining) { .register($0, name, stored, reference, $1) }
                // The actor may have ended while the call waited for a lease. Its end frees the name.
                try checkIsAlive(isRegistered: true)
                mappedNames.pass(name, token: token, to: reference)
                return token
            } catch let refusal as ClusterError where refusal.reason == .nameTaken {
                // Another mapping of the actor may have taken the name during this call.
                if let held = mappedNames.address(of: name, for: reference), held != stored { continue }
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
    /// ```swift
    /// let found = try await cluster.find("carts/42", of: Cart.Message.self)
    /// found.send(.add(price: 5))
    /// let total = try await found.ask { .total($0) }
    /// ```
    ///
    /// The reference belongs to that actor, and does not follow the name. If it ends with `noConnection`, find the name
    /// again. Messages of another type than the actor's become dead letters.
    ///
    /// - Parameters:
    ///   - name: 1 to 255 bytes.
    ///   - type: the actor's messages.
    ///   - timeout: includes the wait for a majority and for a connection to the actor's server. If a `mapping` has the
    ///     name, that server must also answer.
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
        let pause = Duration.nanoseconds(local.times.tick)
        var remaining: Duration { timeout - start.duration(to: system.clock.now) }
        var unknownToken: UInt64?
        while true {
            guard case .bound(let binding) = try await query(.name(name.bytes), timeout: max(remaining, .zero)),
                let address = RemoteAddress(stored: binding.address)
            else { throw ClusterError(.notFound, "no actor has the name \(name)") }
            if localStatus.reaches(address.server, process: address.process) {
                guard address.isMapped, binding.token != unknownToken else { return remote.resolve(address, of: type) }
                switch await latestMapping(of: name, token: binding.token, at: address.server, within: remaining) {
                case .success(let latest?): return remote.resolve(latest, of: type) ?? remote.resolve(address, of: type)
                case .success(nil):
                    // The name was freed since the query, or its server has yet to learn that it has the name.
                    unknownToken = binding.token
                    continue
                case .failure: break
                }
            }
            // The connection may be about to open, or the name about to be freed.
            guard waitsForConnection, remaining > pause * 2 else {
                throw ClusterError(.unreachable, "the actor \(name) is on \(address.server), which is not connected")
            }
            do { try await system.clock.sleep(for: pause) } catch { throw callError(timedOut: false) }
        }
    }

    private func latestMapping(of name: ClusterName, token: UInt64, at server: NodeID, within timeout: Duration) async
        -> Result<AnyReference?, any Error>
    {
        do {
            let latest = try await remote.inbox(at: server).ask(timeout: max(timeout, .zero)) {
                .latestMapping(name: name.text, token: token, $0)
            }
            return .success(latest)
        } catch {
            return .failure(error)
        }
    }

    private func ownAddress(of actor: ActorRef<some Codable>, for name: ClusterName) throws -> StoredAddress {
        let address = remote.export(actor)
        guard address.server == id, address.process == local.process else {
            throw ClusterError(.invalid, "the actor for \(name) lives in another process. Register it there")
        }
        return try address.stored()
    }

    private func change(
        _ name: ClusterName,
        _ timeout: Duration,
        _ message: @Sendable (NameClaims.Request, Reply<UInt64>) -> NameRegistrar.Message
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
