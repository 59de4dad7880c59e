internal import Conclave
package import ConclaveActorSimulation
package import RaftCore

package struct FaultPlan: Hashable, Sendable {
    package struct Step: Hashable, Sendable {
        package var time: Duration
        package var fault: Fault

        package init(time: Duration, fault: Fault) {
            self.time = time
            self.fault = fault
        }
    }

    package var steps: [Step]

    package init(_ steps: [Step] = []) { self.steps = steps }

    /// The weights are drawn first, so that the mixture of faults differs between runs.
    package init(
        _ profile: FaultProfile,
        nodes: [NodeID],
        until end: Duration,
        using random: inout SimulationRandom
    ) {
        self.init(FaultKnobs(profile, using: &random), nodes: nodes, until: end, using: &random)
    }

    package init(
        _ knobs: FaultKnobs,
        nodes: [NodeID],
        until end: Duration,
        using random: inout SimulationRandom
    ) {
        steps = []
        if knobs.weights[.network] != nil, knobs.lease == nil {
            steps.append(Step(time: .zero, fault: .network(.swarm(using: &random))))
        }
        let kinds = FaultKind.allCases.flatMap { Array(repeating: $0, count: knobs.weights[$0] ?? 0) }
        guard !kinds.isEmpty || knobs.hasChecks else { return }
        var time = Duration.zero
        var last = FaultKind.check
        while true {
            time += knobs.wait(after: last, &random)
            guard time < end else { return }
            last = knobs.repair(after: last, &random) ?? kinds.randomElement(using: &random) ?? .heal
            let fault = Self.draw(last, knobs, nodes, left: end - time, using: &random)
            // Only the largest difference between clocks tests the margin of a lease.
            if knobs.lease != nil, case .clockRate(_, let rate) = fault {
                steps += nodes.map { Step(time: time, fault: .clockRate($0, partsPerMillion: -rate)) }
            }
            steps.append(Step(time: time, fault: fault))
        }
    }

    private static func draw(
        _ kind: FaultKind,
        _ knobs: FaultKnobs,
        _ nodes: [NodeID],
        left: Duration,
        using random: inout SimulationRandom
    ) -> Fault {
        let node = knobs.aim(&random) ?? nodes.randomElement(using: &random) ?? nodes[0]
        let other = nodes.filter { $0 != node }.randomElement(using: &random) ?? node
        func length(_ range: ClosedRange<Duration>) -> Duration {
            knobs.span(&random).map { min($0, .milliseconds(left.milliseconds)) } ?? range.draw(&random)
        }
        func shift() -> Int { knobs.clockShiftsSeconds.randomElement(using: &random) ?? 0 }
        switch kind {
        case .network: return .network(.swarm(using: &random))
        case .cut: return .cut(from: node, to: other)
        case .isolate, .longPartition: return .isolate(node)
        case .shape: return .shape(LinkShape.allCases.randomElement(using: &random) ?? .hub, node)
        case .slowLink: return .slowLink(from: node, to: other, knobs.slowLink.draw(&random))
        case .thinLinks: return .thinLinks(node, kilobitsPerSecond: knobs.thinLinks.randomElement(using: &random) ?? 64)
        case .disconnect: return .disconnect(node, other)
        case .heal: return .heal
        case .pause: return .pause(node, length(knobs.pause))
        case .kill: return .kill(node)
        case .powerCut: return .powerCut(node)
        case .restart: return .restart(node)
        case .clockRate where knobs.lease != nil:
            return .clockRate(node, partsPerMillion: (Bool.random(using: &random) ? 1 : -1) * FaultKnobs.leaseDrift)
        case .clockRate:
            return .clockRate(node, partsPerMillion: Int.random(in: knobs.clockRate, using: &random))
        case .clockJump: return .clockJump(node, knobs.clockJump.draw(&random))
        case .failSync: return .failSync(node)
        case .failWrite: return .failWrite(node)
        case .failRead: return .failRead(node)
        case .slowDisk: return .slowDisk(node, knobs.slowDisk.draw(&random))
        case .hangDisk: return .hangDisk(node, length(knobs.hangDisk))
        case .fillDisk: return .fillDisk(node)
        case .freeDisk: return .freeDisk(node)
        case .rot: return .rot(node)
        case .rotIdentity: return .rotIdentity(node)
        case .rotSnapshot: return .rotSnapshot(node)
        case .misdirectWrite: return .misdirectWrite(node)
        case .loseWrites: return .loseWrites(node)
        case .oldCopy: return .oldCopy(node)
        case .wipe: return .wipe(node)
        case .replace: return .replace(node)
        case .swap: return .swap(node, other)
        case .demote: return .demote(node)
        case .transfer: return .transfer(to: node)
        case .deafen: return .deafen(node)
        case .distantLinks: return .network(.distant)
        case .busyWorkers: return .busyWorkers(node, length(knobs.pause))
        case .wrongClock: return .wrongClock(node, seconds: shift())
        case .reboot: return .reboot(node)
        case .blackout: return .blackout
        case .stop: return .stop(node)
        case .join: return .join(seconds: shift())
        case .remove: return .remove(node)
        case .switchBuild: return .switchBuild(node)
        case .rollback: return .rollback
        case .repair: return .repair
        case .check: return .check
        }
    }
}
