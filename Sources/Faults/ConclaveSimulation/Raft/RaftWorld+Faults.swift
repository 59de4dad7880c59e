internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore

extension RaftWorld: FaultTarget {
    var networks: [SimulatedNetwork] { [network] }
    var places: [NodeID] { withState { $0.places } }
    var timeLeftForFaults: Duration { max(.zero, faultPhase - simulation.time) }

    func operate(_ fault: Fault) {
        switch fault {
        case .wrongClock(let place, let seconds):
            if let id = id(place), clocks?.shift(id, seconds: seconds) == true { countFault() }
        case .rotSnapshot(let place): rotSnapshot(place)
        case .misdirectWrite(let place): misdirectWrite(place)
        case .loseWrites(let place): loseWrites(place)
        case .oldCopy(let place): restoreCopy(place)
        case .wipe(let place): wipe(place)
        case .replace(let place):
            addTask(.replace(number(of: place), isLost: false))
            planStranger()
        case .swap(let one, let other):
            if id(one) != id(other) { addTask(.swap(number(of: one), number(of: other))) }
        case .demote(let place): if isWhole { addTask(.demote(number(of: place))) }
        case .transfer(let place): addTask(.transfer(number(of: place)))
        default: break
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
            launch(id)
        }
    }

    /// The zero-based place; -1 if an aimed fault finds no running server.
    func number(of place: NodeID) -> Int { id(place).flatMap(places.firstIndex) ?? -1 }

    // MARK: Losing acknowledged data

    func operatorsAllowLoss(of id: NodeID) -> Bool {
        let place = places.firstIndex(of: id) ?? -1
        return withState { !$0.operatorTasks.contains { $0.isDemotion || $0.places.contains(place) } }
    }

    /// Whether all servers still have the entries that they acknowledged. If not, no server may be demoted.
    private var isWhole: Bool {
        !withState { $0.operatorTasks.contains(where: \.isAboutLoss) || !$0.unawareOfLoss.isEmpty }
            && hasAllData
    }

    private func wipe(_ place: NodeID) {
        guard let id = id(place), mayLose(id), hasRoomForTask, let host = host(id) else { return }
        // The others can only refuse the server if they know its incarnation, which a leader must have recorded first.
        let isKnown = withState { $0.places }.allSatisfy {
            server($0)?.status.current.configuration.record(of: id)?.incarnation == host.incarnation
        }
        guard isKnown else { return }
        countFault()
        crash(id, losesPower: true, isFault: false)
        noteLoss(of: id)
        host.wipe()
        launch(id)
        addTask(.replace(places.firstIndex(of: id) ?? -1, isLost: true))
    }
}
