public import Conclave
public import ConclaveCluster
import ConclaveRemote
public import Distributed
import RaftCore
import Synchronization

/// Runs Swift's `distributed actor` on an `ActorCluster`. Arguments and results must be `Codable`.
///
/// ```swift
/// let actors = ClusterActorSystem(cluster)
/// let greeter = Greeter(actorSystem: actors)
/// try await actors.register(greeter, as: "greeter")
/// ```
///
/// A remote call runs at most once. An error of the called method arrives as a `RemoteError`, unless its type is
/// declared with `ActorClusterOptions.declareError(_:as:)`. If a call fails with an `AskError`, such as `timeout` or
/// `stopped(.noConnection)`, it may have run. A reference stays valid when its connection is lost, and works again when
/// the connection is back.
///
/// A server that stops refuses further calls with `AskError.noProcess`. It gives the running ones 5 s, and answers them
/// before it frees their actors' names.
///
/// Neither this system, a name nor a remote reference keeps an actor alive.
///
/// Distributed actors lack some guarantees of Conclave's actors:
///
/// - They are reentrant, and calls that overlap run in any order. An actor runs at most 10,000 remote calls at a time.
/// - They have no supervisor, and cannot be singletons or members of groups.
/// - A call is identified by its mangled name. Renaming a module, type, method or label breaks a rolling upgrade.
/// - A timeout or a cancellation ends only the caller's wait.
/// - Generic actors and methods, calls through `@Resolvable` protocols, default methods of protocols, and private or
///   local types are refused.
public final class ClusterActorSystem: DistributedActorSystem, Sendable {
    let cluster: ActorCluster
    private let callTimeout: Duration
    /// The actors between `assignID` and `resignID`.
    private let localActors = Mutex<[ActorID: LocalActor]>([:])
    /// Counts down, so that it meets no number of an exported actor.
    private let lastUnusedExport = Atomic(UInt64.max)

    /// Makes a system on one server.
    ///
    /// - Parameters:
    ///   - cluster: carries the calls and keeps the names.
    ///   - callTimeout: how long a remote call waits for its result.
    public init(_ cluster: ActorCluster, callTimeout: Duration = .seconds(5)) {
        self.cluster = cluster
        self.callTimeout = callTimeout
    }

    /// Gives an actor of this system a unique name, as `ActorCluster.register` does, and returns the fencing token.
    ///
    /// The name is freed when the actor is released, or by `ActorCluster.unregister`. If this server's lease ends, the
    /// actor loses its name and takes no more remote calls. Nothing can stop its local calls: see ``terminated(_:)``.
    /// Such an actor cannot be registered again, because its old references must stay ended. Make a new one.
    ///
    /// - Throws: the errors of `ActorCluster.register`, with `invalid` if the actor has lost its lease.
    @discardableResult
    public func register<Actor: DistributedActor>(
        _ actor: Actor,
        as name: String,
        timeout: Duration = .seconds(10)
    ) async throws -> UInt64 where Actor.ActorSystem == ClusterActorSystem {
        defer { withExtendedLifetime(actor) {} }
        return try await cluster.register(host(of: actor.id), as: name, timeout: timeout)
    }

    /// Returns the actor with this name. If that actor has another type, its calls fail.
    ///
    /// ```swift
    /// let greeting = try await actors.find("greeter", of: Greeter.self).greet("Ann")
    /// ```
    ///
    /// - Throws: the errors of `ActorCluster.find`.
    public func find<Actor: DistributedActor>(
        _ name: String,
        of type: Actor.Type,
        timeout: Duration = .seconds(10)
    ) async throws -> Actor where Actor.ActorSystem == ClusterActorSystem {
        let host = try await cluster.find(name, of: CallHost.Message.self, timeout: timeout)
        return try Actor.resolve(id: ActorID(cluster.remote.export(host)), using: self)
    }

    /// Waits until an actor is released, its server's lease or system ends, or the connection to it is lost.
    ///
    /// A lease concerns only actors with a name. Returns `noProcess` if the actor had already ended.
    ///
    /// - Throws: `CancellationError` as soon as the calling task is cancelled.
    public func terminated(_ id: ActorID) async throws(CancellationError) -> ExitReason {
        try await host(of: id).terminated()
    }

    var localActorCount: Int { localActors.withLock { $0.count } }

    var coder: PayloadCoder { PayloadCoder(cluster.remote, userInfo: [.actorSystemKey: self]) }

    func host(of id: ActorID) -> ActorRef<CallHost.Message> {
        cluster.remote.resolve(id.address, of: CallHost.Message.self)
    }

    func call(_ id: ActorID, target: String, arguments: [[UInt8]]) async throws -> [UInt8] {
        try await host(of: id).ask(timeout: callTimeout) { .call(target: target, arguments: arguments, $0) }
    }
}

// The requirements of `DistributedActorSystem`. Swift 6.2 crashes if an extension declares that conformance.
extension ClusterActorSystem {
    /// What arguments and results must conform to.
    public typealias SerializationRequirement = any Codable

    /// Called by Swift when it makes an actor. After the cluster's system has shut down, the actor works only locally.
    public func assignID<Actor: DistributedActor>(_ actorType: Actor.Type) -> ActorID where Actor.ID == ActorID {
        let localActor = LocalActor()
        let remote = cluster.remote
        // `DistributedCalls` gives the running calls their time before the host is stopped.
        let options = SpawnOptions(onStop: .cancelHandler)
        guard let host = try? cluster.system.spawn(nil, options: options, { CallHost(localActor, self) }) else {
            // Relaxed: only the uniqueness of the number matters.
            let export = lastUnusedExport.subtract(1, ordering: .relaxed).newValue
            return ActorID(RemoteAddress(server: remote.id, process: remote.process, export: export))
        }
        let id = ActorID(remote.export(host))
        localActor.host = host
        localActors.withLock { $0[id] = localActor }
        return id
    }

    /// Called by Swift when an actor is initialized.
    public func actorReady<Actor: DistributedActor>(_ actor: Actor) where Actor.ID == ActorID {
        localActors.withLock { $0[actor.id] }?.actor = actor
    }

    /// Called by Swift when an actor is released, or its initializer has failed.
    public func resignID(_ id: ActorID) { localActors.withLock { $0.removeValue(forKey: id) }?.host?.stop() }

    /// Called by an actor's `resolve(id:using:)`. Returns nil unless the actor lives in this system and has this type.
    public func resolve<Actor: DistributedActor>(id: ActorID, as actorType: Actor.Type) -> Actor?
    where Actor.ID == ActorID {
        localActors.withLock { $0[id] }?.actor as? Actor
    }

    /// Called by Swift at the start of a remote call.
    public func makeInvocationEncoder() -> InvocationEncoder { InvocationEncoder(system: self) }

    /// Called by Swift for a remote call with a result.
    public func remoteCall<Actor: DistributedActor, Failure: Error, Value: Codable>(
        on actor: Actor,
        target: RemoteCallTarget,
        invocation: inout InvocationEncoder,
        throwing: Failure.Type,
        returning: Value.Type
    ) async throws -> Value where Actor.ID == ActorID {
        let result = try await call(actor.id, target: target.identifier, arguments: invocation.arguments)
        return try coder.decode(Value.self, from: result)
    }

    /// Called by Swift for a remote call without a result.
    public func remoteCallVoid<Actor: DistributedActor, Failure: Error>(
        on actor: Actor,
        target: RemoteCallTarget,
        invocation: inout InvocationEncoder,
        throwing: Failure.Type
    ) async throws where Actor.ID == ActorID {
        _ = try await call(actor.id, target: target.identifier, arguments: invocation.arguments)
    }
}
