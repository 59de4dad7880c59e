package import ConclaveRaftLog
package import RaftCore

/// The way out for a server that cannot start from its data. It depends on the members of its cluster.
///
/// The files that list the members may be the damaged ones. So the server reads what is left of its own files, and the
/// directories of its cluster beside its own. If none of them shows the voters, it uses its options. If the files show
/// only this server, but the options list three or more, it advises the replacement, which loses nothing.
///
/// A copy of the directory is never a remedy. A server that starts from one has forgotten votes and entries, and can
/// help to elect a leader that lacks acknowledged writes.
package enum Remedy: Hashable, Sendable {
    /// The other voters are a majority: remove the server, empty it, and add it again. Nothing is lost.
    case replace
    /// The other one of two voters cannot remove the server, but it has all commits. Nothing is lost.
    case recoverOther(NodeID)
    /// The server seems to be the only voter. The writes from the damage on are lost.
    case recoverOwn
    /// The server seems to be the only voter, and nothing can be kept. The writes after the backup are lost.
    case restoreBackup

    /// - Parameters:
    ///   - members: the newest configuration that is known. Nil if no file shows one.
    ///   - founders: those in the server's options; empty if it joins.
    package init(for id: NodeID, _ remains: LogRemains, members: Configuration?, founders: Set<NodeID>) {
        let stored = Set((members?.voters ?? []) + (members?.outgoing ?? []))
        let voters = stored.isEmpty ? founders : stored
        let others = voters.subtracting([id])
        // A vote for an unknown server shows that lost entries have added voters.
        let hasMore = remains.vote.map { !voters.contains($0) } ?? false
        if others.count >= 2 || !voters.contains(id) || hasMore {
            self = .replace
        } else if let other = others.first {
            self = .recoverOther(other)
        } else {
            self = remains.isRecoverable ? .recoverOwn : .restoreBackup
        }
    }

    /// What `error` says about lost data, without advice. Nil if it is no loss of data.
    package static func damage(in error: any Error) -> String? {
        switch error {
        case let error as LogError: error.damage
        case let error as RestoreError: "\(error)"
        case let error as CannotRunAlone: error.damage
        default: nil
        }
    }
}

extension RaftNodeOptions {
    /// Tells the author of a program what to do about the damaged storage of this node.
    func advice(for disk: any Disk) -> String {
        let remains = LogRemains(on: disk)
        let replacement =
            "call remove(NodeID(\(id.rawValue))) on a running member, empty \(disk.location), start this node with "
            + "RaftNodeOptions(joining:id:) or ActorClusterOptions(joiningAs:directory:), and call add for it"
        let otherwise = "If the cluster has more voters by now, lose nothing instead: \(replacement)"
        let alone = "The remaining data shows no other voter. If the file was only moved, put it back. Otherwise"
        return switch Remedy(for: id, remains, members: remains.members, founders: members) {
        case .replace:
            "An intact majority has all acknowledged writes. While it runs, \(replacement). Never restore one "
                + "member from a copy, because that can lose acknowledged writes"
        case .recoverOther(let other):
            "The only other voter, \(other), is no majority. If its data is intact, it has all acknowledged writes. "
                + "Stop it, and start a new cluster from its data with RaftStorage.recover(from:cluster:id:) or "
                + "'conclave recover'. Then add this node with empty storage. \(otherwise)"
        case .recoverOwn:
            "\(alone) run this command, which \(remains.losses):\n"
                + "  conclave recover --data \(disk.location.shellQuoted) --kind program\n\(otherwise)"
        case .restoreBackup:
            "\(alone) restore a backup into an empty directory, which loses all writes after that backup. \(otherwise)"
        }
    }
}
