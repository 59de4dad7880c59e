import Conclave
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

    init(_ localActor: LocalActor, _ system: ClusterActorSystem) {
        self.localActor = localActor
        self.system = system
    }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        guard case .call(let target, let arguments, let reply) = message else { return }
        guard let actor = localActor.actor else { return reply(throwing: AskError.noProcess) }
        guard running.count < Running.limit else { return reply(throwing: AskError.mailboxFull) }
        running.count += 1
        context.run { [system] in
            try await system.execute(target, arguments, on: actor)
        } then: { [running] result in
            running.count -= 1
            // The actor's release stops this host, so the reply must leave first.
            withExtendedLifetime(actor) { reply(with: result) }
            return .returned
        }
    }
}

extension ClusterActorSystem {
    fileprivate func execute<Actor: DistributedActor>(
        _ target: String,
        _ arguments: [[UInt8]],
        on actor: Actor
    ) async throws -> [UInt8] {
        let target = try RemoteCallTarget(target, checkedFor: Actor.self)
        var decoder = InvocationDecoder(system: self, arguments: arguments[...])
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
