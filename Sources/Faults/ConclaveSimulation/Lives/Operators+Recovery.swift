internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore

/// The procedures that begin a new cluster. Both keep all committed entries, so the clients' checks span them.
extension Operators {
    /// Takes backups until one has every committed entry. Then all servers fail.
    mutating func restore() async throws {
        let files = MemoryDisk(location: "backups")
        aim(at: pick(present))
        try await wait { operators in
            guard let bytes = await operators.downloadBackup() else { return "no backup has succeeded" }
            files.install("backup", bytes)
            let last = try SnapshotReader(copy: "backup", on: files).info.position.index
            return last < operators.era.watch.commitIndex ? "no backup has all committed entries" : nil
        }
        stopAll()
        let position = try SnapshotReader(copy: "backup", on: files).info.position
        guard position.index >= era.watch.commitIndex else {
            // A paused leader handles its waiting messages while its machine ends, and may commit another entry.
            record("backup-outdated")
            for member in present { try life.start(member) }
            return try await restore()
        }
        try await beginCluster(on: pick(members), after: position) { cluster, member, storage in
            let backup = try SnapshotReader(copy: "backup", on: files)
            try storage.begin(cluster, of: member, term: position.term, snapshot: backup, storesTime: false)
        }
    }

    /// All servers fail, and the one with the newest log survives.
    mutating func recover() async throws {
        stopAll()
        let logs = try members.compactMap { member -> (member: Installation, disk: MemoryDisk, last: LogPosition)? in
            guard let host = life.host(member.number), host.hasEntries != false else { return nil }
            return (member, host.disk, try Survivor(.memory(host.disk.copy())).last)
        }
        guard let newest = logs.shuffled(using: &random).max(by: { $0.last < $1.last }) else {
            throw SimulationError.violation("recovery: no server has a log")
        }
        let position = life.host(newest.member.number)?.recovery(of: newest.disk)?.snapshot?.position ?? .start
        try await beginCluster(on: newest.member, after: position) { cluster, member, storage in
            let survivor = try Survivor(.memory(newest.disk))
            defer { survivor.close() }
            try survivor.beginCluster(cluster, of: member, in: storage)
        }
    }

    private func stopAll() {
        life.cancelAim()
        for server in members + oldMachines { life.stop(server) }
    }

    private mutating func downloadBackup() async -> [UInt8]? {
        guard let server = life.server(pick(present).number) else { return nil }
        let export: SnapshotExport? = await withCheckedContinuation { continuation in
            server.exportSnapshot { continuation.resume(returning: try? $0.get()) }
        }
        guard let export else { return nil }
        defer { server.closeExport(export.id) }
        var bytes: [UInt8] = []
        while bytes.count < export.sizeBytes {
            let chunk: [UInt8]? = await withCheckedContinuation { continuation in
                server.readExport(
                    export.id,
                    at: bytes.count,
                    EntryCompletion { continuation.resume(returning: try? $0.get()) }
                )
            }
            guard let chunk, !chunk.isEmpty else { return nil }
            bytes += chunk
        }
        return bytes
    }

    /// Starts a cluster of one server in the place of `old`. Then empties up to two other members, and adds them again.
    private mutating func beginCluster(
        on old: Installation,
        after snapshot: LogPosition,
        fill: (ClusterID, MemberRecord, RaftStorage) throws -> Void
    ) async throws {
        let others = members.filter { $0 !== old }.shuffled(using: &random)
        beginEra(after: snapshot)
        let number = nextNumber(of: old.id)
        let disk = try filledDisk(of: number) { [cluster = era.cluster] in try fill(cluster, MemberRecord(old.id), $0) }
        let time = UInt64(WrongClocks.epoch) + simulation.world.now / 1_000
        founders = [old.id: old.options.port]
        let options = Installation.Options(port: old.options.port, machine: old.options.machine, peers: founders)
        let data = Installation.RestoredData(disk: disk, timeMicroseconds: time)
        members = [Installation(number, in: era, options, life.portTable, restored: data)]
        away = nil
        absent = nil
        let replacements = others.prefix(2).map { newServer($0.id, port: $0.options.port) }
        // One old disk remains. A majority of them would continue the old cluster, as the manual warns.
        oldMachines = Array(others.prefix(1))
        for server in oldMachines { server.options.port = nextPort() }
        try life.start(members[0])
        for server in replacements {
            try await waitForHealth()
            try await add(server)
        }
    }

    /// The power may fail while `fill` writes. Operators then repeat it.
    private mutating func filledDisk(of number: NodeID, by fill: (RaftStorage) throws -> Void) throws -> MemoryDisk {
        let disk = MemoryDisk(location: "disk of \(number)")
        var storage = RaftStorage.memory(disk)
        storage.newIncarnation = number.rawValue
        disk.cutPower(atOperation: Int.random(in: 1...150, using: &random))
        let isDone = (try? fill(storage)) != nil
        disk.crash { _ in Bool.random(using: &random) }
        if isDone { return disk }
        record("interrupted-restore-or-recovery")
        // The power may have failed after the last write.
        if try disk.list().contains(RaftStorage.incompleteName) || WriteAheadLog.identity(on: disk) == nil {
            try fill(storage)
        }
        return disk
    }
}
