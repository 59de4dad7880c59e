import Conclave
import ConclaveRemote
import RaftCore

/// What the servers tell each other outside the log.
enum PeerMessage: Codable, RoutineMessage, Sendable {
    static let service: UInt8 = 0
    /// A second number of the same service. A peer on the last release asks for it before it sends `closing`.
    static let closingService: UInt8 = 2

    case groups(server: UInt64, [GroupUpdate])
    /// The routers of `server` have sent their last message to the singletons of this closing or retiring epoch.
    case drained(server: UInt64, epoch: UInt64)
    /// Asks about an actor of the receiving server.
    case isAlive(RemoteAddress, Reply<Bool>)
    /// Asks about a name whose address `isMapped`. See `MappedNames`.
    case latestMapping(name: String, token: UInt64, Reply<AnyReference?>)
    /// This process stops. Routers must send no more to its singletons, and then report `drained` for this epoch.
    case closing(server: UInt64, process: UInt64, epoch: UInt64)
}

/// A change in the members that one server has in its groups.
enum GroupUpdate: Codable, Sendable {
    /// All earlier members are gone. The current ones follow.
    case reset
    case joined(group: [UInt8], RemoteAddress)
    case left(group: [UInt8], RemoteAddress)
}

extension RemoteNode {
    func inbox(at server: NodeID) -> ActorRef<PeerMessage> {
        service(PeerMessage.service, at: server, of: PeerMessage.self)
    }
}
