internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore

extension RaftNodeOptions {
    /// Lets a seed choose the read mode, the times and the limits. Each keeps its value in at least half of the seeds.
    ///
    /// The limits are small, so that a few clients reach them as a heavy load reaches those of production.
    mutating func drawSettings(seed: UInt64) {
        var random = SimulationRandom(seed: ~seed &+ 5 << 40)
        func draw<Value>(_ setting: inout Value, from values: [Value]) {
            if Bool.random(using: &random), let value = values.randomElement(using: &random) { setting = value }
        }
        // Leases are rarer, because they exclude some faults of clocks.
        draw(&leaseReadDriftPercent, from: [nil, nil, 10, 50])
        draw(&heartbeat, from: [.milliseconds(75), .milliseconds(150)])
        draw(&electionTimeout, from: [.milliseconds(300), .milliseconds(500)])
        draw(&logTailBytes, from: [0, 256])
        draw(&internals.consensus.limits.entriesPerMessage, from: [1, 2, 8])
        draw(&internals.consensus.limits.bytesPerMessage, from: [64, 512])
        draw(&internals.consensus.limits.inflightMessages, from: [1, 2, 8])
        draw(&internals.consensus.limits.inflightBytes, from: [256, 4096])
        draw(&internals.consensus.limits.committedPerOutput, from: [1, 4])
        draw(&internals.consensus.limits.snapshotChunkBytes, from: [128, 1024])
    }
}

extension RaftRunOptions {
    /// The settings of the servers, before the workload adds its own.
    func nodeOptions(seed: UInt64) -> RaftNodeOptions {
        var options = RaftNodeOptions.simulated
        options.scaleSnapshots(seed: seed, entries: 40, growingFrom: 10, entryBytes: 4)
        if profile == .slow {
            options.requestTimeout = ConsensusOptions().requestTimeout
            if seed.isMultiple(of: 5) { options.leaseReadDriftPercent = 10 }
        } else if drawsSettings {
            options.drawSettings(seed: seed)
        }
        let breaksLeases = plan?.steps.contains { step in
            switch step.fault {
            case .clockRate, .clockJump: true
            default: false
            }
        }
        if leaseDriftPercent != nil || breaksLeases == true { options.leaseReadDriftPercent = leaseDriftPercent }
        return options
    }
}
