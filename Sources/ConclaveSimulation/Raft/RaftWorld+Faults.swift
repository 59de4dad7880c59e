internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
internal import ConclaveRaft
internal import RaftCore
internal import RaftLog

extension RaftWorld {
    /// Ignores impossible faults, such as crashing a stopped server, and those that the cluster could not survive.
    func inject(_ fault: Fault) {
        simulation.note("fault: \(fault)")
        switch fault {
        case .network(let faults): network.setFaults(faults)
        case .cut(let from, let to):
            if let from = id(from), let to = id(to) { network.cut(from: from, to: to) }
        case .isolate(let place):
            guard let id = id(place) else { return }
            for other in ids where other != id {
                network.cut(from: id, to: other)
                network.cut(from: other, to: id)
            }
        case .shape(let shape, let place): form(shape, around: place)
        case .slowLink(let from, let to, let delay):
            if let from = id(from), let to = id(to) { network.slow(from: from, to: to, by: delay) }
        case .thinLinks(let place, let rate): limitLinks(of: place, bitsPerSecond: rate * 1000)
        case .disconnect(let one, let other):
            if let one = id(one), let other = id(other) { network.disconnect(one, other) }
        case .heal: network.healLinks()
        case .kill(let place): if let id = id(place) { crash(id, losesPower: false) }
        case .powerCut(let place): if let id = id(place) { crash(id, losesPower: true) }
        case .restart(let place): if let id = id(place) { restart(id) }
        case .pause(let place, let duration): onMachine(place) { $0.pause(for: duration) }
        case .busyWorkers(let place, let duration): onMachine(place) { $0.occupyWorkers(for: duration) }
        case .clockRate(let place, let rate): onMachine(place) { $0.setClockRate(partsPerMillion: rate) }
        case .clockJump(let place, let duration): onMachine(place) { $0.jumpClock(by: duration) }
        case .wrongClock(let place, let seconds):
            if let id = id(place), clocks?.shift(id, seconds: seconds) == true { countFault() }
        case .slowDisk(let place, let delay): onMachine(place) { $0.slowDisk(by: delay) }
        case .hangDisk(let place, let duration): onMachine(place) { $0.hangDisk(for: duration) }
        case .failSync(let place): onDisk(place) { $0.failNext(.sync) }
        case .failWrite(let place): onDisk(place) { $0.failNext(.write) }
        case .failRead(let place): failRead(place)
        case .fillDisk(let place): onDisk(place) { $0.isFull = true }
        case .freeDisk(let place): onDisk(place) { $0.isFull = false }
        case .rot(let place): rot(place)
        case .rotIdentity(let place): rotIdentity(place)
        case .rotSnapshot(let place): rotSnapshot(place)
        case .misdirectWrite(let place): misdirectWrite(place)
        case .loseWrites(let place): loseWrites(place)
        case .oldCopy(let place): restoreCopy(place)
        case .wipe(let place): wipe(place)
        case .replace(let place): addTask(.replace(number(of: place), isLost: false))
        case .swap(let one, let other): if one != other { addTask(.swap(number(of: one), number(of: other))) }
        case .demote(let place): if isWhole { addTask(.demote(number(of: place))) }
        case .transfer(let place): addTask(.transfer(number(of: place)))
        }
    }

    /// Repairs everything and starts all servers. Running servers must find each other again without a restart.
    func heal() {
        network.setFaults(NetworkFaults())
        network.healLinks()
        for id in ids {
            guard let host = host(id), let machine = host.machine else { continue }
            host.diskFaults.isFull = false
            machine.setClockRate(partsPerMillion: 0)
            machine.slowDisk(by: .zero)
            machine.hangDisk(for: .zero)
            host.diskFaults.forgetFailures()
            if host.hasFailed { crash(id, losesPower: false, isFault: false) }
            restart(id)
        }
    }

    // MARK: Places

    func number(of place: NodeID) -> Int { Int(clamping: place.rawValue) - 1 }

    func id(_ place: NodeID) -> NodeID? {
        withState { $0.places.indices.contains(number(of: place)) ? $0.places[number(of: place)] : nil }
    }

    private func onMachine(_ place: NodeID, _ body: (SimulatedMachine) -> Void) {
        guard let id = id(place), let machine = host(id)?.machine, machine.isUp else { return }
        countFault()
        body(machine)
    }

    private func onDisk(_ place: NodeID, _ body: (DiskFaults) -> Void) {
        guard let id = id(place), let host = host(id) else { return }
        countFault()
        body(host.diskFaults)
    }

    // MARK: Partitions

    private func limitLinks(of place: NodeID, bitsPerSecond: Int) {
        guard let id = id(place) else { return }
        for other in ids where other != id {
            network.limitBandwidth(from: id, to: other, bitsPerSecond: bitsPerSecond)
            network.limitBandwidth(from: other, to: id, bitsPerSecond: bitsPerSecond)
        }
    }

    private func form(_ shape: LinkShape, around place: NodeID) {
        network.healLinks()
        let places = withState { $0.places }
        guard let start = id(place).flatMap({ places.firstIndex(of: $0) }) else { return }
        let ordered = places[start...] + places[..<start]
        for (one, from) in ordered.enumerated() {
            for (other, to) in ordered.enumerated() where one != other && !shape.joins(one, other, of: places.count) {
                network.cut(from: from, to: to)
            }
        }
    }

    // MARK: Losing acknowledged data

    /// Whether the server in this place may lose data. Each run limits losses to fewer than half of the places.
    func mayLose(_ place: Int) -> Bool {
        let places = withState { $0.places }
        guard places.indices.contains(place) else { return false }
        let empty = placesWithoutData
        return withState { state in
            let losses = state.placesWithLosses.union(empty)
            if !losses.contains(place), losses.count >= (places.count - 1) / 2 { return false }
            return !state.operatorTasks.contains { $0.isDemotion || $0.places.contains(place) }
        }
    }

    /// The places of servers that lost power before their first sync. They have no data, as if their disks were wiped.
    private var placesWithoutData: [Int] {
        let places = withState { $0.places }
        return places.indices.filter { host(places[$0])?.hasEntries == false }
    }

    func drawBit(ofBytes size: Int) -> (byte: Int, bit: Int) {
        site.draw { (Int.random(in: 0..<size, using: &$0), Int.random(in: 0..<8, using: &$0)) }
    }

    /// Whether all servers still have the entries that they acknowledged. If not, no server may be demoted.
    private var isWhole: Bool {
        !withState { $0.operatorTasks.contains(where: \.isAboutLoss) || !$0.unawareOfLoss.isEmpty }
            && quarantined.isEmpty && placesWithoutData.isEmpty
            && ids.compactMap(host).allSatisfy { $0.recovery(of: $0.disk).map { $0.missing == nil } ?? false }
    }

    private func wipe(_ place: NodeID) {
        let number = number(of: place)
        guard let id = id(place), mayLose(number), hasRoomForTask, let host = host(id) else { return }
        // The others can only refuse the server if they know its incarnation, which a leader must have recorded first.
        let isKnown = withState { $0.places }.allSatisfy {
            server($0)?.status.current.configuration.record(of: id)?.incarnation == host.incarnation
        }
        guard isKnown else { return }
        countFault()
        crash(id, losesPower: true, isFault: false)
        _ = withState { $0.placesWithLosses.insert(number) }
        host.wipe()
        restart(id)
        addTask(.replace(number, isLost: true))
    }

    /// Flips a bit in a server's log. Never changes the last complete batch, because damage there looks like an
    /// interrupted write (see `TornTail`). After a power failure, an incomplete batch may follow the last complete one.
    private func rot(_ place: NodeID) {
        let number = number(of: place)
        guard let id = id(place), mayLose(number), let host = host(id) else { return }
        crash(id, losesPower: site.draw { Bool.random(using: &$0) }, isFault: false)
        defer { restart(id) }
        guard let before = host.recovery(of: host.disk) else { return }
        let files = ((try? host.disk.list()) ?? []).filter { $0.hasPrefix("segment-") }
        for _ in 0..<8 {
            guard let file = site.draw({ files.randomElement(using: &$0) }),
                let size = host.disk.contents(of: file)?.count, size > 0
            else { return }
            let (byte, bit) = drawBit(ofBytes: size)
            let copy = host.disk.copy()
            copy.flipBit(of: file, byte: byte, bit: bit)
            guard let after = host.recovery(of: copy), after.lost != nil,
                after.entries.count == before.entries.count, after.tornTail == before.tornTail
            else { continue }
            countFault()
            _ = withState { $0.placesWithLosses.insert(number) }
            host.disk.flipBit(of: file, byte: byte, bit: bit)
            simulation.note("\(id) has a wrong bit: \(after.corruptions.first.map { "\($0)" } ?? "")")
            return
        }
    }

    /// Flips a bit in the identity file. No data is lost, because the segments also store the identity.
    private func rotIdentity(_ place: NodeID) {
        guard let id = id(place), let disk = host(id)?.disk else { return }
        crash(id, losesPower: false, isFault: false)
        defer { restart(id) }
        guard let size = disk.contents(of: "IDENTITY")?.count, size > 0 else { return }
        countFault()
        let (byte, bit) = drawBit(ofBytes: size)
        disk.flipBit(of: "IDENTITY", byte: byte, bit: bit)
    }

    /// Restarts a server and fails one of its first 12 reads. The server does not treat the error as damage: it stops
    /// and is restarted.
    private func failRead(_ place: NodeID) {
        guard let id = id(place), let host = host(id) else { return }
        countFault()
        crash(id, losesPower: false, isFault: false)
        host.diskFaults.failNext(.read, after: site.draw { Int.random(in: 0..<12, using: &$0) })
        restart(id)
    }
}
