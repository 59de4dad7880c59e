import ConclaveAdmin
import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import ConclaveStoreNode
import RaftCore

/// The store that runs at the client addresses in a backup. An empty directory knows no members, but a backup does.
///
/// Ids of clusters and directories are not compared, because they may have changed since the backup.
struct OriginalCluster {
    /// The answer of a server that has data.
    struct Sighting {
        var place: String
        var hasLeader = false
        /// The client address of each present member. Nil if the server does not tell.
        var members: [NodeID: String]?
    }

    private let members: Configuration
    private let ask: @Sendable (NodeID, _ clientAddress: String) -> Sighting?

    init(_ members: Configuration, ask: @escaping @Sendable (NodeID, _ clientAddress: String) -> Sighting?) {
        self.members = members
        self.ask = ask
    }

    init(of backup: SnapshotReader, password: Secret?) {
        self.init(Configuration(listedIn: backup)) { Self.sighting(of: $0, at: $1, password: password) }
    }

    /// Like `refuseSplit(at:)`, for new servers that would have these client addresses.
    func refuseSplit(taking addresses: [HostAddress], remedy: String) throws(CommandFailure) {
        let running = askMembers()
        let listed = members.records.map { ($0.id, $0.clientAddress) }
        for (id, address) in listed + running.flatMap({ $0.seen.members ?? [:] })
        where addresses.contains(where: { $0 == (try? HostAddress(address)) }) {
            try refuseSplit(at: id, among: running, remedy: remedy)
        }
    }

    /// Throws if the cluster runs without the server `id`. A restore in its place would start a second cluster for the
    /// same clients. If that server runs too, the restore only makes a copy.
    ///
    /// - Parameter remedy: the last sentence of the refusal, which says how to make a copy.
    func refuseSplit(at id: NodeID, remedy: String) throws(CommandFailure) {
        try refuseSplit(at: id, among: askMembers(), remedy: remedy)
    }

    private func askMembers() -> [(id: NodeID, seen: Sighting)] {
        members.askAll { [ask] in ask($0.id, $0.clientAddress) }
    }

    private func refuseSplit(at id: NodeID, among running: [(id: NodeID, seen: Sighting)], remedy: String)
        throws(CommandFailure)
    {
        let ids = Set(running.map(\.id))
        guard !ids.contains(id), !ids.isEmpty, members.isQuorum(ids) || running.contains(where: \.seen.hasLeader)
        else { return }
        // Servers may have joined or moved since the backup.
        if let present = (running.first(where: \.seen.hasLeader) ?? running[0]).seen.members {
            func answers(_ id: NodeID) -> Bool { ids.contains(id) || present[id].flatMap { ask(id, $0) } != nil }
            // A new id may be meant for the replacement of any member.
            let isNew = present[id] == nil && members.record(of: id) == nil
            if isNew ? present.keys.allSatisfy(answers) : answers(id) { return }
        }
        let places = running.map { "server \($0.id.rawValue) \($0.seen.place)" }.joined(separator: ", ")
        throw CommandFailure(
            code: .usage,
            message: """
                a majority of the backup's cluster is running without server \(id.rawValue): \(places).
                A restore would start a second cluster beside it. If server \(id.rawValue) has lost its data, let it \
                join: 'conclave remove \(id.rawValue)', start it with --join and an empty directory, \
                'conclave add \(id.rawValue) …'. \(RepairAdvice.joiningService).
                Nothing was changed. \(remedy)
                """
        )
    }

    /// Nil unless that server answers there, and has data.
    private static func sighting(of id: NodeID, at clientAddress: String, password: Secret?) -> Sighting? {
        guard let address = try? HostAddress(clientAddress) else { return nil }
        do throws(CommandFailure) {
            var connection = try OtherServers.connect(to: address, password: password)
            let info = try connection.ask(["RAFT.INFO"])
            guard info.field("node_id")?.plainText == "\(id.rawValue)", info.field("last_index")?.number ?? 0 > 0 else {
                return nil
            }
            let members = (try? connection.ask(["RAFT.NODE"]))?.elements.compactMap { member -> (NodeID, String)? in
                guard let id = member.field("id")?.number, id > 0 else { return nil }
                return (NodeID(UInt64(id)), member.field("client_address")?.plainText ?? "")
            }
            return Sighting(
                place: "at \(address)",
                hasLeader: info.field("leader_id")?.number != nil,
                members: members.map { Dictionary($0, uniquingKeysWith: { $1 }) }
            )
        } catch {
            // A server that refuses to answer is running, and may well have its data.
            return error.code == .errorReply ? Sighting(place: "perhaps at \(address) (\(error.message))") : nil
        }
    }
}
