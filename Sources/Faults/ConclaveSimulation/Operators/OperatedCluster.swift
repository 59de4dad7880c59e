internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore

/// A simulated cluster with operators, who change its members and replace the servers that have lost their data.
protocol OperatedCluster: AnyObject, FaultTarget {
    /// The commands or entries that are committed.
    var commitCount: Int { get }
    /// Whether the cluster decides by itself which members vote.
    var choosesVoters: Bool { get }

    /// Starts a server with an empty disk, which waits to be added.
    func start(newcomer id: NodeID) throws

    /// Makes an operator's call on a server. Returns nil if that server cannot take it.
    func request(_ command: AdminCommand, at id: NodeID) async -> OperatorReply?
}

struct OperatorReply: Sendable {
    /// Whether this attempt or an earlier one has succeeded.
    let isDone: Bool
    let text: String
}

extension OperatedCluster {
    func passToOperators(_ fault: Fault) {
        let servers = fault.places.compactMap(id)
        switch fault {
        case .rotSnapshot(let place): rotSnapshot(place)
        case .misdirectWrite(let place): misdirectWrite(place)
        case .loseWrites(let place): loseWrites(place)
        case .oldCopy(let place): restoreCopy(place)
        case .wipe(let place): wipe(place)
        case .replace: if mayChangeMembers { addTask(.replace(servers[0], isLost: false)) }
        case .swap: if servers[0] != servers[1] { addTask(.swap(servers[0], servers[1])) }
        case .demote: if hasAcknowledgedData { addTask(.demote(servers[0])) }
        case .transfer: addTask(.transfer(servers[0]))
        case .remove: if mayChangeMembers { addTask(OperatorTask(servers: servers, kind: .remove)) }
        case .join: if mayChangeMembers, hasCapacityForTask { addJoiningServer() }
        default: break
        }
    }

    /// Repairs everything and starts all servers. Running servers must find each other again without a restart.
    func heal() {
        for network in networks {
            network.setFaults(NetworkFaults())
            network.healLinks()
        }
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

    var isChangingMembers: Bool { site.withRecord { $0.operatorTasks.contains(where: \.changesMembers) } }

    /// If the cluster chooses its voters, operators cannot tell whether overlapping changes and losses leave a quorum.
    private var mayChangeMembers: Bool {
        let isSafe =
            !choosesVoters || !isChangingMembers && (site.withRecord { $0.losses.isEmpty } || hasAcknowledgedData)
        return allows(isSafe, else: "a repair or a change of members is under way")
    }

    // MARK: Losing acknowledged data

    /// Whether all servers still have the entries that they acknowledged. If not, no server may be demoted.
    var hasAcknowledgedData: Bool {
        !site.withRecord { $0.operatorTasks.contains(where: \.isAboutLoss) || !$0.unawareOfLoss.isEmpty }
            && hasAllData
    }

    private func wipe(_ place: NodeID) {
        guard let id = id(place), mayLose(id), hasCapacityForTask, let host = host(id) else { return }
        // The others can only refuse the server if they know its incarnation, which a leader must have recorded first.
        let isKnown = places.allSatisfy {
            server($0)?.status.current.configuration.record(of: id)?.incarnation == host.incarnation
        }
        guard isKnown else { return }
        countFault()
        crash(id, losesPower: true, isFault: false)
        recordLoss(of: id)
        host.wipe()
        launch(id)
        addTask(.replace(id, isLost: true))
    }
}
