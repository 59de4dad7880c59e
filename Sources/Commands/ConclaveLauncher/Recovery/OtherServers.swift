import ConclaveAdmin
import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveRaftLog
import ConclaveStoreNode
import RaftCore

/// What `conclave recover` can see of a cluster: the directories beside the given one, and the servers that answer.
struct OtherServers {
    private static let timeoutSeconds = 2

    let neighbours: [ServerDirectory]
    private let own: ServerDirectory
    private let members: Configuration
    /// The highest index in the directories. `members` lacks the changes after it.
    private let lastIndex: LogIndex
    /// For each server with intact data, where it was seen.
    private var intact: [NodeID: String] = [:]
    /// Where a log was seen that is newer than `own`.
    private var newer: String?

    init(of path: String) {
        let own = ServerDirectory(path)
        self.own = own
        let relatives = own.relatives()
        let all = [own] + relatives
        neighbours = own.neighbours(among: relatives)
        members = ServerDirectory.members(in: all) ?? .unknown
        lastIndex = all.map(\.remains.last.index).max() ?? .zero
        for directory in all.sorted(by: { $0.remains.last < $1.remains.last }) where directory.isMember(of: members) {
            // Beside a damaged directory of the same server, an intact one may be a copy that lacks later writes.
            // If the damaged one ends earlier, that may be the copy.
            let damaged = all.map(\.remains).filter { $0.identity == directory.remains.identity && !$0.isIntact }
            let isIntact = damaged.allSatisfy { $0.endsBefore(directory.remains) }
            if let id = directory.id, isIntact { intact[id] = "in \(directory.path)" }
        }
        if let newest = relatives.max(by: { $0.remains.last < $1.remains.last }),
            newest.remains.last > own.remains.last
        {
            newer = "\(newest.path) has entries up to \(newest.remains.last.index.rawValue)"
        }
    }

    /// Asks the members at their client addresses. Only for the store: a program has another protocol there.
    mutating func askRunningServers(password: Secret?) {
        for record in members.records {
            guard let address = try? HostAddress(record.clientAddress) else { continue }
            var options = ClientOptions(host: address.host, port: address.port, resp3: true, password: password)
            options.timeoutSeconds = Self.timeoutSeconds
            do throws(CommandFailure) {
                var connection = try RESPClient.open(options)
                let info = try connection.ask(["RAFT.INFO"])
                add(info, isDamaged: Self.isQuarantined(try? connection.ask(["INFO", "raft"])), of: record)
            } catch {
                // A server that refuses to answer is running, and may well have its data.
                guard error.code == .errorReply, record.id != own.id, intact[record.id] == nil else { continue }
                intact[record.id] = "perhaps at \(address) (\(error.message))"
            }
        }
    }

    /// False without an answer. The server then counts as intact, which can only prevent a recovery.
    private static func isQuarantined(_ section: RESPReply?) -> Bool {
        guard case .verbatim(_, let lines)? = section else { return false }
        return lines.text.split(whereSeparator: \.isNewline).contains("raft_quarantined:1")
    }

    /// Takes the reply to RAFT.INFO from the address in `record`.
    mutating func add(_ info: RESPReply, isDamaged: Bool, of record: MemberRecord) {
        guard info.field("cluster_id")?.plainText == own.remains.identity?.cluster.description,
            info.field("node_id")?.plainText == "\(record.id.rawValue)", info.field("last_index")?.number ?? 0 > 0
        else { return }
        let incarnation = info.field("incarnation")?.plainText.flatMap { UInt64($0, radix: 16) }
        // The operator recovers a copy of this server's directory.
        if record.id == own.id, incarnation == own.remains.identity?.incarnation { return }
        let commit = info.field("commit_index")?.number ?? 0
        let isRecorded = record.incarnation == nil || record.incarnation == incarnation
        let isReplacement = commit > lastIndex.rawValue && info.field("standing")?.plainText == "voter"
        // If the server itself is damaged, an intact directory of it is a copy.
        if isRecorded || isReplacement { intact[record.id] = isDamaged ? nil : "at \(record.clientAddress)" }
        if commit > own.remains.last.index.rawValue {
            newer = newer ?? "the server at \(record.clientAddress) has entries up to \(commit)"
        }
    }

    /// Throws if a recovery of this directory would lose writes that other servers still have.
    func refuseNeedlessLoss() throws(CommandFailure) {
        let force = "Nothing was changed. To recover this directory anyway, and lose those writes, pass --force"
        if members.isQuorum(Set(intact.keys)), intact.keys.contains(where: { $0 != own.id }) {
            let places = intact.sorted { $0.key < $1.key }.map { "server \($0.key.rawValue) \($0.value)" }
            throw CommandFailure(
                code: .usage,
                message: """
                    a majority of the cluster is intact, and has all acknowledged writes: \
                    \(places.joined(separator: ", ")).
                    Start all servers. One that has lost data then prints the commands that replace it.
                    Never start an old copy of a directory. If one is listed here, move it elsewhere and try again.
                    \(force)
                    """
            )
        }
        guard let newer else { return }
        throw CommandFailure(
            code: .usage,
            message: """
                \(own.path) has entries up to \(own.remains.last.index.rawValue), but another log is newer: \(newer). \
                Recover that one instead.
                \(force)
                """
        )
    }
}
