import Conclave
import RaftCore
import Synchronization

/// What all parts of a node share. Turns references into addresses, and addresses into references.
final class Directory: Sendable {
    let id: NodeID
    let process: UInt64
    let options: RemoteOptions
    let system: ActorSystem
    let root: ActorHandle
    let onEvent: @Sendable (RemoteEvent) -> Void
    let exports = Exports()
    /// For unreadable messages, by the path of their actor.
    let refusalWarnings = Guarded(WarningQuota<String>(limit: 10, interval: 30_000_000_000))
    /// The size of all `KeptEncoding`s.
    let keptBytes = Atomic(0)
    private let table = Guarded<[NodeID: Peer]>([:])

    init(
        id: NodeID,
        process: UInt64,
        _ options: RemoteOptions,
        in system: ActorSystem,
        _ onEvent: @escaping @Sendable (RemoteEvent) -> Void
    ) throws {
        self.id = id
        self.process = process
        self.options = options
        self.system = system
        root = try ActorHandle(rootOf: system)
        self.onEvent = onEvent
    }

    /// Sorted by id.
    var peers: [Peer] { table.withLock { $0 }.values.sorted { $0.id < $1.id } }

    func peer(_ id: NodeID) -> Peer? { table.withLock { $0[id] } }

    func add(_ peer: Peer) { table.withLock { $0[peer.id] = peer } }

    /// Called when the node's actors have ended. Those that were killed have left their sessions open.
    func close() {
        let closed = peers
        table.withLock { $0 = [:] }
        for peer in closed { peer.close() }
        exports.close()
    }

    // MARK: Addresses

    func export<Message: Codable>(_ actor: ActorRef<Message>) -> RemoteAddress {
        address(of: ActorHandle(actor), ExportedActor(actor))
    }

    /// Returns an address that is valid until the actor ends.
    ///
    /// - Parameters:
    ///   - actor: a local actor or a proxy.
    ///   - recipient: nil for a proxy.
    func address(of actor: ActorHandle, _ recipient: (any Recipient)?) -> RemoteAddress {
        guard let outlet = actor.outlet as? ProxyOutlet else { return ownAddress(of: actor, recipient) }
        outlet.session?.keep(outlet.original)
        return outlet.original.address
    }

    /// An address on this server, even for a proxy. A peer accepts links only from such addresses.
    ///
    /// With `isClaim`, the caller gets `Weight.issued`. It must send or release that weight, or keep the export.
    func ownAddress(of actor: ActorHandle, _ recipient: (any Recipient)?, isClaim: Bool = false) -> RemoteAddress {
        exports.add(actor, recipient, isClaim: isClaim) { number in
            var address = RemoteAddress(server: id, process: process, export: number, path: actor.path)
            if case .bounded(let capacity, let overflow) = actor.mailbox, overflow != .dropOldest {
                address.credits = capacity
                address.offerWaits = overflow != .fail
            }
            return address
        }
    }

    /// Nil unless an actor has made the reference with `mapping`, on its actor's server.
    func mapping(of reference: ActorHandle) -> RemoteMapping? {
        guard let (maker, incarnation) = reference.maker else { return reference.remoteMapping }
        // An export of a proxy would keep its weight from returning.
        guard reference.resolved.outlet == nil else { return nil }
        let origin = RemoteMapping.Origin(
            server: id.rawValue,
            process: process,
            actor: ownAddress(of: reference.resolved, nil).export,
            maker: ownAddress(of: maker, nil).export
        )
        return RemoteMapping(origin, incarnation: incarnation)
    }

    func resolve<Message: Codable>(_ address: RemoteAddress, of type: Message.Type) -> ActorRef<Message> {
        var reason = ExitReason.noConnection
        if address.server == id, address.process == process {
            let actor = exports.actor(address.export)
            if let original = actor?.reference(of: type) { return original }
            reason = actor.map { .failed(Self.wrongType(type, for: $0)) } ?? .noProcess
        } else if let session = peer(address.server)?.session, session.process == address.process,
            let proxy = session.proxy(for: address, of: type)?.reference(of: type)
        {
            return proxy
        }
        let outlet = ProxyOutlet(Original(address, endReason: reason), nil)
        let proxy = makeProxy(outlet)
        outlet.bind(proxy, to: type)
        proxy.endProxy(reason)
        guard let ended = proxy.reference(of: type) else { preconditionFailure("a new proxy has another type") }
        return ended
    }

    func makeProxy(_ outlet: ProxyOutlet) -> ActorHandle {
        root.makeProxy(named: "\(outlet.original.address.server)\(outlet.original.address.path)", outlet)
    }

    private static func wrongType(_ type: Any.Type, for actor: ActorHandle) -> RemoteError {
        let text = "\(actor.path) takes \(String(reflecting: actor.messageType)), not \(String(reflecting: type))"
        return RemoteError(typeName: "WrongType", text: text)
    }
}
