import ConclaveNet
import ConclaveRaft
import ConclaveRaftLog
import RaftCore

extension NodeOptions {
    /// Tells the operator of a server that has lost data what to do. Reads its directory, and those beside it.
    func advice(_ advice: RepairAdvice = RepairAdvice()) -> String { remedy(advice) + advice.caveat }

    private func remedy(_ advice: RepairAdvice) -> String {
        let own = ServerDirectory(dataDirectory)
        let neighbours = own.neighbours(among: own.relatives())
        let members = ServerDirectory.members(in: [own] + neighbours)
        let otherwise =
            "\nIf the cluster has more voters by now, lose nothing instead: see 'Replace a server that lost its data' "
            + "in the manual"
        let alone = "The remaining data shows no other voter. If files were only moved, put them back.\nOtherwise "
        let dropped = ["--cluster-id", "--new-cluster", "--adopt-term"]
        let start = isLaunched ? "" : advice.start(byHand: advice.command, without: dropped)
        let recovery = advice.recovery(of: own.givenPath)
        switch Remedy(for: id, own.remains, members: members, founders: Set(peers.map(\.id))) {
        case .replace: return replacement(advice, own, members)
        case .recoverOther(let other):
            let seen = neighbours.first { $0.id == other }
            let damaged = seen.flatMap { $0.remains.isIntact ? nil : $0.remains }
            let outcome =
                damaged.map { "Its data is damaged too: a recovery \($0.losses)" }
                ?? "If its data is intact, it has all acknowledged writes"
            return "The only other voter, server \(other.rawValue), is no majority. \(outcome).\n"
                + "Stop it, and run this command on its machine. It prints how to add this server again:"
                + RepairAdvice.lines([advice.recovery(of: seen?.givenPath ?? "/DIRECTORY-OF-SERVER-\(other.rawValue)")])
                + otherwise
        case .recoverOwn where peers.count >= 3, .restoreBackup where peers.count >= 3:
            // After a recovery, the snapshot shows one voter, and only the log shows that the others were added again.
            // A needless replacement fails at its first command, but a needless recovery splits the cluster.
            return "The remaining data shows no other voter, but --peers names other servers. If they are no longer\n"
                + "members, remove them from --peers and start again: the server then says how to recover or restore.\n"
                + replacement(advice, own, members)
        case .recoverOwn:
            return alone + "run this command, which \(own.remains.losses):" + RepairAdvice.lines([recovery]) + start
                + otherwise
        case .restoreBackup:
            return alone + RepairAdvice.restore(running: "\(recovery) --id \(id.rawValue)") + start + otherwise
        }
    }

    /// Whether another program starts this server and reads its events.
    private var isLaunched: Bool { json && untilStdinCloses }

    private func replacement(_ advice: RepairAdvice, _ own: ServerDirectory, _ members: Configuration?) -> String {
        let address = addresses(peerPort: peerPort)[id] ?? access.advertisedHost
        let (endpoints, caveat) = endpoints(of: members)
        let cluster = clusterID ?? own.remains.identity?.cluster
        var start = advice.command.without("--peers").with("--join", endpoints[0]).with("--peer-port", "\(peerPort)")
            .with("--cluster-id", cluster?.description)
        // Without --peers, the server needs these options to know its own address.
        if start.value(of: "--host") == nil {
            start = start.with("--host", address.host)
        } else if start.value(of: "--advertise") == nil {
            start = start.with("--advertise", address.host)
        }
        let steps = advice.replacement(
            of: id,
            emptying: dataDirectory,
            leaving: isLaunched ? nil : JoinFile(cluster: cluster),
            at: "\(address)",
            through: endpoints,
            isLearner: members?.staysLearner(id) == true
        )
        let unknownID =
            "\nThe remaining data does not show the cluster's id. If cluster_id in the RAFT.INFO of the others is not "
            + "zero, rename the file JOIN to JOIN-ID, with that id."
        let ending =
            isLaunched
            ? "\nThen the launcher must start the server with --join."
            : (cluster == nil ? unknownID : "")
                + advice.start(byHand: start, without: ["--new-cluster", "--adopt-term"])
        return caveat + steps + ending
            + "\nIf a majority has lost its data, see 'Recover from a lost majority' in the manual"
    }

    /// At least one client address of another server, and a line that says what is assumed about it.
    private func endpoints(of members: Configuration?) -> (addresses: [String], caveat: String) {
        let stored = (members?.records ?? []).filter { $0.id != id }.map(\.clientAddress).filter { !$0.isEmpty }
        if !stored.isEmpty { return (stored, "") }
        if let join { return (["\(join)"], "") }
        // Only the log has client addresses. --peers has the peer ports.
        let distance = Int(clientPort) - Int(peerPort)
        let assumed = peers.filter { $0.id != id }.compactMap { peer in
            UInt16(exactly: Int(peer.address.port) + distance).map { "\(peer.address.with(port: $0))" }
        }
        let unknown = "The remaining data does not show the client addresses of the other servers. "
        guard !assumed.isEmpty else { return (["HOST:PORT"], unknown + "Write one in place of HOST:PORT.\n") }
        return (assumed, unknown + "The commands assume \(assumed.joined(separator: ", ")). Check that first.\n")
    }
}
