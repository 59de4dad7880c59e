import Conclave
import ConclaveClusterState
import ConclaveCoding
import ConclaveRaft

/// Records the fields of the first build of a version, and says when this server may host the kind.
///
/// The kind is hosted after one slice of the scan. Until `FieldPath.scanMark` is recorded, a turn drops each field
/// that neither its build nor the record knows. That is right only for a build that scans. So a later build does not
/// host the kind before that mark, unless the scan's server has failed. It then scans again, and begins with the
/// states that turns have stored meanwhile: they may have fields of the first build that the record lacks.
struct FieldScanner<Actor: DurableBehavior> {
    private let kind: ClusterName
    private let directory: DurableDirectory

    private var access: ReadAccess { directory.access }
    private var local: LocalServer { access.local }
    private var version: UInt64 { UInt64(Actor.version) }

    init(_ kind: ClusterName, in directory: DurableDirectory) {
        self.kind = kind
        self.directory = directory
    }

    /// Calls `host` once, with the digests to record, unless this server stops before.
    func run(host: (Set<UInt64>) -> Void) async {
        guard let record = await recordWithoutScanner() else { return }
        let own = VersionRecord.mark(of: local.own)
        let marks: Set = record.hasCapacityForHosts ? [own] : []
        guard !record.isScanned else { return host(marks) }
        guard var scan = FieldScan<Actor>() else {
            // Other servers wait while a marked host leaves a scan open.
            return host(record.isScanOpen ? marks.union([FieldPath.scanMark]) : marks)
        }
        var isSound = true
        if record.isScanOpen { isSound = await addCurrentStates(to: &scan) }
        var states = olderStates
        if isSound { isSound = await advance(&scan, through: &states, skips: true) }
        guard !access.localStatus.isStopped else { return }
        if isSound, !states.isEmpty {
            host(scan.paths.union([VersionRecord.beganMark, own]))
            isSound = await finish(&scan, through: &states, skips: true, rest: local.times.tick / 50)
            // The next host must repeat a scan that a stop has interrupted.
            guard !access.localStatus.isStopped else { return }
            await add([FieldPath.scanMark])
        } else {
            host(scan.paths.union(marks).union([FieldPath.scanMark]))
        }
        // Whether a type reads a field may depend on a value. The calls that have waited for the start go first.
        guard isSound, scan.hasSkipped, await add([]), await pause(local.times.lease) else { return }
        states = olderStates
        _ = await finish(&scan, through: &states, skips: false, rest: local.times.tick)
    }

    private var olderStates: OlderStates {
        OlderStates(of: kind, below: version, in: directory, timeout: .nanoseconds(local.times.lease))
    }

    /// Waits for a majority, and while another server scans. That server hosts the kind meanwhile.
    private func recordWithoutScanner() async -> VersionRecord? {
        repeat {
            let record = try? await directory.read(.nanoseconds(local.times.lease)) {
                [kind, version, access] in
                VersionRecord(of: kind, version: version, in: $0.map, access.replica.view.content.ownership)
            }
            if let record, !record.isScanOpen || record.activeHosts.allSatisfy({ $0.server == local.id }) {
                return record
            }
        } while await pause(local.times.tick)
        return nil
    }

    /// Scans the states that already have this version. Returns false if it has ended early.
    private func addCurrentStates(to scan: inout FieldScan<Actor>) async -> Bool {
        let timeout = Duration.nanoseconds(local.times.lease)
        var states = OlderStates(
            of: kind,
            from: version,
            below: version + 1,
            in: directory,
            timeout: timeout
        )
        while !states.isEmpty {
            guard await advance(&scan, through: &states, skips: true) else { return false }
        }
        return true
    }

    /// Scans all further states, and records each new path at once. Returns false if it has ended early.
    private func finish(
        _ scan: inout FieldScan<Actor>,
        through states: inout OlderStates,
        skips: Bool,
        rest: Nanoseconds
    ) async -> Bool {
        while !states.isEmpty {
            let count = scan.paths.count
            guard await pause(rest), await advance(&scan, through: &states, skips: skips) else { return false }
            if scan.paths.count > count { await add(scan.paths) }
        }
        return true
    }

    /// Scans one slice. Returns false if the scan must end.
    ///
    /// A state whose decoding traps or hangs ends it early. Otherwise one idle key would stop every server.
    private func advance(_ scan: inout FieldScan<Actor>, through states: inout OlderStates, skips: Bool) async
        -> Bool
    {
        var found = try? await states.peek(bytes: access.registry.options.scanSliceBytes)
        while found == nil {
            guard await pause(local.times.tick) else { return false }
            found = try? await states.peek(bytes: access.registry.options.scanSliceBytes)
        }
        guard let slice = found?.map(\.state), !slice.isEmpty else { return true }
        do {
            let (next, count) = try await access.coders.run(for: .scans) { [scan] in
                var scan = scan
                let count = scan.add(slice, skips: skips)
                return (scan, count)
            }
            scan = next
            states.removeFirst(count)
            return true
        } catch {
            let text = "decoding an older state of \(kind) has trapped or hung. Fields that were not scanned are kept"
            if !access.localStatus.isStopped { local.log(.warning, text, printed: true) }
            return false
        }
    }

    /// Waits until this process hosts the kind, and adds digests to the record. Returns false if this server stops.
    @discardableResult
    private func add(_ digests: Set<UInt64>) async -> Bool {
        // On a slow disk, a commit may take longer than a lease.
        var timeouts = Backoff(minimum: .nanoseconds(local.times.lease), maximum: .seconds(3600))
        repeat {
            let content = access.replica.view.content
            guard let membership = content.ownership.membership(of: local.own),
                content.shards.kinds[kind]?.hosts.contains(membership.epoch) == true
            else { continue }
            if digests.isEmpty { return true }
            let fields = KindFields(version: version, digests: digests)
            let command = DurableCommand.host(kind, memberEpoch: membership.epoch, fields).encoded
            let answer = try? await directory.client.submit(command, timeout: timeouts.next())
            if case .done = answer { return true }
        } while await pause(local.times.tick)
        return false
    }

    /// Returns false if this server has stopped.
    private func pause(_ time: Nanoseconds) async -> Bool {
        guard !access.localStatus.isStopped, (try? await local.system.clock.sleep(for: .nanoseconds(time))) != nil
        else {
            return false
        }
        return !access.localStatus.isStopped
    }
}
