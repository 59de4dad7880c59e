import ConclaveRaftLog
import RaftCore

/// Why a server without a network refuses its storage (rule P28).
///
/// Such a server founds a cluster in empty storage without being told that the cluster is new. That is safe only
/// because the same options never start a server that has peers, whose data could outlive its own.
struct CannotRunAlone: Error, CustomStringConvertible {
    let description: String
    /// Set if the storage has lost data. See `Remedy`.
    var damage: String?

    /// Throws if only the remains of a log are left.
    static func check(filesOn disk: any Disk) throws {
        let names = try disk.list()
        guard WriteAheadLog.hasLostItsLog(names) else { return }
        let damage =
            "\(disk.location) has files of a server, but its log is missing: there is no "
            + WriteAheadLog.expectedSegment(among: names)
        throw CannotRunAlone(description: damage, damage: damage)
    }

    /// Throws unless the data is unused, or belongs to a cluster that has no other member.
    static func check(_ core: RaftCore, _ recovered: Recovered, location: String) throws(CannotRunAlone) {
        let others = core.configuration.members.filter { $0 != core.id }
        // Until the log has a configuration, a server that runs alone has voted for itself in each of its terms.
        let isKnown = core.configurationIndex > .zero || recovered.isUnused || recovered.hardState.vote == core.id
        // A server that reuses an id receives the configurations of the server before it.
        if others.isEmpty, isKnown, core.isNamed(in: core.configuration) { return }
        let names = others.isEmpty ? "" : " (\(others.map(\.description).joined(separator: ", ")))"
        throw CannotRunAlone(
            description: "\(location) belongs to a cluster with other servers\(names), so it cannot run alone. Start "
                + "this server with its address, and without isNewCluster"
        )
    }
}
