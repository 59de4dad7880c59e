import RaftCore

/// What is left of a server's data, for reading only. No other process can use the directory until `close`.
package final class SalvagedLog {
    package let recovered: Recovered
    package let snapshotFiles: SnapshotFiles
    private var unlock: (() -> Void)?

    /// Accepts damaged entries, a log that has lost its end, and a snapshot that has lost its whole log.
    package init(disk: any Disk, identity: LogIdentity) throws(LogError) {
        snapshotFiles = SnapshotFiles(disk: disk, cluster: identity.cluster)
        (recovered, unlock) = try Self.open(disk, identity)
    }

    deinit { close() }

    package func close() { unlock.take()?() }

    private static func open(_ disk: any Disk, _ identity: LogIdentity) throws(LogError) -> (Recovered, () -> Void) {
        do {
            let (log, recovered) = try WriteAheadLog.open(
                disk: disk,
                identity: identity,
                ifMissing: .refuse,
                ifDamaged: .quarantine,
                ifEndIsLost: .salvage
            )
            return (recovered, log.close)
        } catch {
            guard case .lostEnd(let loss) = error else { throw error }
            let lock = try WriteAheadLog.lock(disk)
            guard
                let snapshot = try? SnapshotScan(disk, disk.list(), cluster: identity.cluster, recorded: .start).best
            else {
                disk.close(lock)
                throw .lost(location: loss.location, file: loss.file)
            }
            var recovered = Recovered(
                identity: identity,
                hardState: RaftHardState(term: snapshot.position.term),
                start: snapshot.position,
                entries: []
            )
            recovered.snapshot = snapshot
            recovered.lostEnd = loss
            return (recovered, { disk.close(lock) })
        }
    }
}
