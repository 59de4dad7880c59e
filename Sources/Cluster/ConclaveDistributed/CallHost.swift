import Conclave
import ConclaveCluster
import ConclaveRemote
import Distributed
import Synchronization

/// A distributed actor of this process, which it does not keep alive, and its host.
final class LocalActor: Sendable {
    private struct State {
        weak var actor: (any DistributedActor)?
        var host: ActorRef<CallHost.Message>?
    }

    private let state = Mutex(State())

    /// Nil before the actor is ready and after it is released.
    var actor: (any DistributedActor)? {
        get { state.withLock { $0.actor } }
        set { state.withLock { $0.actor = newValue } }
    }

    var host: ActorRef<CallHost.Message>? {
        get { state.withLock { $0.host } }
        set { state.withLock { $0.host = newValue } }
    }
}

/// Stands for one distributed actor in the cluster, and starts a task for each call. It ends with that actor.
struct CallHost: Behavior {
    enum Message: Codable, Sendable {
        case call(target: String, arguments: [[UInt8]], Reply<[UInt8]>)
        /// Does nothing. `Context.run` needs a message.
        case returned
    }

    /// A call continues after its caller's timeout, so the limit on open replies does not bound the tasks.
    private final class Running {
        static let limit = 10_000
        var count = 0
    }

    private let localActor: LocalActor
    private let system: ClusterActorSystem
    private let running = Running()
    private var queue = CallQueue()
    /// False until the first call, because many actors get none.
    private var delaysShutdown = false

    init(_ localActor: LocalActor, _ system: ClusterActorSystem) {
        self.localActor = localActor
        self.system = system
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        guard case .call(let target, let arguments, let reply) = message else { return }
        guard let actor = localActor.actor else { return reply(throwing: AskError.noProcess) }
        guard running.count < Running.limit else { return reply(throwing: AskError.mailboxFull) }
        let calls = system.cluster.distributedCalls
        if !delaysShutdown { delaysShutdown = calls.drain(before: context.myself) }
        guard delaysShutdown, let accepted = calls.accept() else { return reply(throwing: AskError.noProcess) }
        running.count += 1
        let entry = queue.append()
        context.run { [system] in
            try await system.execute(target, arguments, on: actor, entry)
        } then: { [running] result in
            running.count -= 1
            // The actor's release stops this host, so the reply must leave first.
            withExtendedLifetime((actor, accepted)) { reply(with: result) }
            return .returned
        }
    }
}

extension ClusterActorSystem {
    fileprivate func execute<Actor: DistributedActor>(
        _ target: String,
        _ arguments: [[UInt8]],
        on actor: Actor,
        _ entry: CallQueue.Entry
    ) async throws -> [UInt8] {
        defer { entry.leave() }
        let checked = Result { try RemoteCallTarget(target, checkedFor: Actor.self) }
        await entry.waitUntilFirst()
        let target = try checked.get()
        // On the actor, so that the answer is from a moment at which it is free. The host's end cancels this task.
        let mayBegin = await actor.whenLocal { _ in !Task.isCancelled && self.cluster.distributedCalls.mayBegin }
        guard mayBegin == true else { throw AskError.noProcess }
        var decoder = InvocationDecoder(system: self, arguments: arguments[...], entry: entry)
        let handler = ResultHandler(self)
        do {
            try await executeDistributedTarget(on: actor, target: target, invocationDecoder: &decoder, handler: handler)
        } catch let error as ExecuteDistributedTargetError {
            let text =
                "Swift cannot find the types of \(target). They must not be private or local (\(error.errorCode))"
            throw RemoteError(typeName: "UnknownTarget", text: text)
        }
        return handler.result
    }
}
