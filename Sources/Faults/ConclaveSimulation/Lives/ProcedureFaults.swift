internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// The faults of a `ClusterLife`. Each waits until a server has received some frames, so it hits within a procedure.
///
/// That is the server that the procedure concerns, and it receives 1 to 60 frames. The fault then cuts off, slows,
/// pauses or crashes that server or the leader, for 0.3 to 2.5 s.
struct ProcedureFaults {
    struct Aim {
        let receiver: NodeID
        var frames: Int
        let fault: Fault
        let length: Duration
    }

    var next: Aim?
    /// The faults that have begun, and are not repaired yet.
    var activeCount = 0
}

extension ClusterLife {
    var hasActiveFaults: Bool { aims.withLock { $0.activeCount > 0 } }

    /// Prepares a fault of `subject` or of `leader`, in three of four calls. It replaces a fault that still waits.
    func aim(at subject: NodeID, or leader: NodeID?, _ random: inout SimulationRandom) {
        guard random.happens(perMille: 750) else { return }
        let victim = random.happens(perMille: 300) ? leader ?? subject : subject
        let length = (.milliseconds(300) ... .milliseconds(2_500)).draw(&random)
        let faults: [Fault] = [
            .isolate(victim), .isolate(victim), .isolate(victim), .deafen(victim), .pause(victim, length),
            .thinLinks(victim, kilobitsPerSecond: 32), .kill(victim), .powerCut(victim), .reboot(victim),
        ]
        let mostFrames = random.happens(perMille: 700) ? 10 : 60
        let aim = ProcedureFaults.Aim(
            receiver: subject,
            frames: Int.random(in: 1...mostFrames, using: &random),
            fault: faults[Int.random(in: faults.indices, using: &random)],
            length: length
        )
        aims.withLock { $0.next = aim }
    }

    func cancelAim() { aims.withLock { $0.next = nil } }

    func frameArrives(at receiver: NodeID) {
        let due = aims.withLock { aims -> ProcedureFaults.Aim? in
            guard aims.next?.receiver == receiver else { return nil }
            aims.next?.frames -= 1
            guard aims.next?.frames == 0 else { return nil }
            aims.activeCount += 1
            return aims.next.take()
        }
        guard let due else { return }
        let world = simulation.world
        world.at(world.now) { [weak self] in self?.begin(due.fault) }
        world.at(world.now + due.length.nanoseconds) { [weak self] in self?.repair(due.fault) }
    }

    private func begin(_ fault: Fault) {
        guard let text = apply(fault, to: fault.places) else { return }
        site.story.record(.happened(text), of: FaultPlan.Step(time: simulation.time, fault: fault))
    }

    private func repair(_ fault: Fault) {
        if let text = inject(.repair) { site.story.tell("> repair: \(text)") }
        aims.withLock { $0.activeCount -= 1 }
        switch fault {
        case .isolate(let victim), .deafen(let victim):
            // A cut has discarded frames, and a TCP connection never continues after a gap.
            for other in ids where other != victim { for network in networks { network.disconnect(victim, other) } }
        default: break
        }
    }
}
