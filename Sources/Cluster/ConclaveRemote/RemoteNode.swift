package import Conclave
package import ConclaveNet
package import RaftCore

/// Connects the actors of one system with those of its peers.
///
/// A message to a proxy is encoded on its sender's thread (`ProxyOutlet`) and waits in the `Session` of that peer. The
/// peer's actor (`PeerBehavior`) packs what waits into frames. On the other server, the same actor decodes each message
/// (`IncomingMessage`) and sends it to the exported actor. `Association` decides which frames count.
package final class RemoteNode: Sendable {
    let directory: Directory
    private let transport: any RemoteTransport
    private let supervisor: ActorRef<NodeBehavior.Message>

    package var id: NodeID { directory.id }
    package var process: UInt64 { directory.process }

    /// Starts the node's actors and the transport. Call `serve` before the first `setPeers`.
    ///
    /// `onEvent` is called on one of the node's actors, serially for each peer. It must not block.
    package init(
        id: NodeID,
        process: UInt64,
        options: RemoteOptions,
        over transport: any RemoteTransport,
        in system: ActorSystem,
        onEvent: @escaping @Sendable (RemoteEvent) -> Void
    ) throws {
        try options.validate()
        let directory = try Directory(id: id, process: process, options, in: system, onEvent)
        self.directory = directory
        self.transport = transport
        var supervision = SpawnOptions(onStop: .cancelHandler)
        supervision.standby = .tree
        supervisor = try system.spawn("remote-\(id)", options: supervision) {
            NodeBehavior(directory: directory, transport: transport)
        }
        ActorHandle(supervisor).watch { _ in directory.close() }
    }

    /// See `RemoteTransport.isEncrypted`.
    package func isEncrypted(_ peer: NodeID) -> Bool { transport.isEncrypted(peer) }

    /// Replaces the set of peers, here and in the transport. The node associates only with these. Ignores its own id.
    package func setPeers(_ peers: [NodeID: HostAddress]) { supervisor.send(.setPeers(peers.filter { $0.key != id })) }

    /// The actor's address, which stays the same until the actor ends. For a proxy, the address of its original.
    package func export<Message: Codable>(_ actor: ActorRef<Message>) -> RemoteAddress { directory.export(actor) }

    /// The original if it lives here, or else its proxy. Without an association, the proxy has ended.
    ///
    /// If the original takes another type, messages that it cannot read become dead letters. At home all do.
    package func resolve<Message: Codable>(_ address: RemoteAddress, of type: Message.Type) -> ActorRef<Message> {
        directory.resolve(address, of: type)
    }

    /// Whether the address is that of a local actor. False from before the first monitor learns of the actor's end.
    package func hasLivingActor(at address: RemoteAddress) -> Bool {
        address.server == id && address.process == process
            && directory.exports.actor(address.export)?.isKnownToHaveEnded == false
    }

    /// Lets peers find `actor` by a number that all servers know. Its mailbox should be unbounded.
    package func serve<Message: Codable>(_ actor: ActorRef<Message>, as service: UInt8) {
        directory.exports.serve(directory.export(actor).export, as: service)
    }

    /// The actor that `server` serves under this number. Ask again after each `associated` event.
    package func service<Message: Codable>(_ service: UInt8, at server: NodeID, of type: Message.Type)
        -> ActorRef<Message>
    {
        let process = server == id ? process : directory.peer(server)?.session?.process ?? 0
        let path = "/service-\(service)"
        return resolve(RemoteAddress(server: server, process: process, export: UInt64(service), path: path), of: type)
    }

    /// Throws what `sendWhenRoom` to `proxy` would throw for a message that cannot travel. Sends nothing.
    ///
    /// - Parameter proxy: nil if the receiver is not known yet. Only this server's limit then applies.
    /// - Returns: a note with which `sendWhenRoom` to `proxy` need not encode the message again.
    package func checkEncoding(of message: some Encodable, for proxy: ActorHandle?) throws(RemoteError) -> SendNote? {
        let session = (proxy?.outlet as? ProxyOutlet)?.session
        let limit = session?.messageLimitBytes ?? directory.options.messageLimitBytes
        let outgoing = try OutgoingMessage(message, directory, to: session?.server ?? id, nil, limitBytes: limit)
        guard let session else { return nil }
        return KeptEncoding(outgoing, for: session)
    }

    /// Sorted by server.
    package var traffic: [RemoteTraffic] { directory.peers.compactMap(\.traffic) }

    /// The actors that have a large message on its way to `server`. Messages of other senders can overtake theirs.
    package func sendersOfLargeMessages(to server: NodeID) -> [ActorHandle?] {
        directory.peer(server)?.session?.state.withLock { $0.queue.sendersInLanes } ?? []
    }

    /// The number that the next reply gets which travels to `server`.
    package func nextReplyNumber(to server: NodeID) -> UInt64 {
        directory.peer(server)?.session?.state.withLock { $0.nextReply } ?? 0
    }

    /// How many of the replies with these numbers `server` still owes to an asker that waits.
    package func awaitedReplyCount(from server: NodeID, among numbers: Range<UInt64>) -> Int {
        directory.peer(server)?.session?.state.withLock { state in
            state.replies.count { numbers.contains($0.key) && $0.value.isAwaited }
        } ?? 0
    }

    /// The number of living actors that have an address.
    package var exportCount: Int { directory.exports.count }

    /// Ends all associations, and stops the node's actors and the transport. Returns at once.
    package func stop() { supervisor.stop() }

    /// The ancestor of this node's actors.
    package var topActor: ActorHandle { ActorHandle(supervisor) }

    /// Waits until the node's actors have ended.
    package func stopped() async { _ = await supervisor.terminatedRegardless() }
}

/// Supervises the transport, and an actor for each server that is or was a peer.
private struct NodeBehavior: Behavior {
    enum Message: RoutineMessage, Sendable {
        case setPeers([NodeID: HostAddress])
    }

    let directory: Directory
    let transport: any RemoteTransport

    mutating func started(_ context: borrowing Context<Message>) throws {
        context.supervise(.oneForOne, intensity: RestartIntensity(10, per: .seconds(10)))
        try transport.start(under: context, sink: RemoteFrameSink(directory: directory))
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        guard case .setPeers(let wanted) = message else { return }
        for id in wanted.keys.sorted() where directory.peer(id) == nil {
            let peer = Peer(id, directory)
            let options = SpawnOptions(restart: .permanent, onStop: .cancelHandler)
            try context.spawn("\(id)", options: options) { [transport] in PeerBehavior(peer, transport) }
            directory.add(peer)
        }
        transport.setPeers(wanted)
        for peer in directory.peers { peer.setWanted(wanted[peer.id] != nil) }
    }
}
