// An operator's mistake: a server that was first tried alone is added to the cluster (rule P28).

internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore

extension OperatedCluster {
    /// In a quarter of the seeds, the mistake follows the first replacement.
    func planStranger() {
        guard simulation.seed % 4 == 3 else { return }
        site.withRecord { record in
            if exchange(&record.hasStranger, with: true) { return }
            record.operatorTasks.append(OperatorTask(servers: [], kind: .addStranger(nil, removeAt: nil)))
        }
    }

    func addStranger(_ id: NodeID?, removeAt: Duration?, _ random: inout SimulationRandom) async {
        guard let id else { return update(.addStranger(startStranger(), removeAt: nil)) }
        guard let removeAt else {
            let record = MemberRecord(id, peerAddress: simulatedAddress(of: id), isToBePromoted: true)
            guard await ask(.add(record), &random) else { return }
            return update(.addStranger(id, removeAt: simulation.time + Self.longestRequest))
        }
        for member in ids where server(member)?.status.current.configuration.record(of: id)?.incarnation != nil {
            simulation.fail("cluster identity: server \(member) has recorded server \(id) of another cluster")
        }
        guard simulation.time >= removeAt, await ask(.remove(id), &random) else { return }
        site.withRecord { _ = $0.operatorTasks.removeFirst() }
    }

    /// Starts a cluster of one server with the same cluster id. The checkers of this cluster do not watch it.
    private func startStranger() -> NodeID {
        let id = site.withRecord { $0.nextID() }
        var configuration = RaftServerConfiguration(
            id: id,
            cluster: SimulatedServer<Replica>.cluster,
            founders: Configuration(voters: [id])
        )
        configuration.isNewCluster = true
        configuration.newIncarnation = site.draw { $0.next() }
        configuration.own = MemberRecord(id, peerAddress: simulatedAddress(of: id))
        configuration.logOptions = SimulatedServer<Replica>.logOptions
        configuration.hooks = ServerHooks()
        configuration.hooks?.writesSnapshotsInline = true
        configuration.onEvent = { [weak simulation = site.simulation] event in
            guard case .leaderChanged(let leader?, _) = event, leader != id else { return }
            simulation?.fail("cluster identity: server \(id) of another cluster follows server \(leader)")
        }
        do {
            _ = try simulation.machine("server-\(id.rawValue)") { [configuration, unowned site] machine in
                let clock = site.clocks.clock(of: id, epoch: WrongClocks.epoch)
                let internals = RaftNodeOptions.simulated.internals
                _ = try RaftNode(simulated: configuration, internals, clock: clock, in: machine.system) {
                    try RaftServer(
                        $0,
                        machine: RegisterMachine(forgets: { _ in false }, onState: { _, _ in }, onApply: { _ in }),
                        disk: MemoryDisk(location: "disk of \(id)"),
                        network: { site.network.transport(of: id, incarnation: $0.incarnation, on: machine) },
                        clock: clock,
                        random: { site.draw { $0.next() } },
                        in: machine.system
                    )
                }
            }
        } catch {
            simulation.fail("server \(id) cannot start: \(error)")
        }
        return id
    }
}
