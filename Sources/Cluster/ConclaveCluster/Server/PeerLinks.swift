import Conclave
import ConclaveRaft
import ConclaveRemote

/// The connections between this server's actors and those of the other servers.
final class PeerLinks: Sendable {
    let remote: RemoteNode
    /// Subscribe before the first `setPeers`.
    let events = Topic<RemoteEvent>()
    let refusals: RefusalLog?

    init(
        _ local: LocalServer,
        _ options: RemoteOptions,
        _ transport: any Transport,
        raft: StatusCache,
        refusals: RefusalLog?
    ) throws {
        self.refusals = refusals
        remote = try RemoteNode(
            id: local.id,
            process: local.process,
            options: options,
            transport: transport,
            in: local.system,
            onEvent: { [events] in events.publish($0) },
            listing: { raft.listingInConfiguration(of: $0) }
        )
    }
}
