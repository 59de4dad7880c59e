import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Runs `Archive` and `Nightly`, and controls what surrounds them: an outside service, the memory and the timers.
///
/// Only probes use these kinds. A server registers them for its first such probe, so other runs pay nothing.
final class Office: Sendable {
    private static let memoryLimitBytes = 64 << 20

    private struct State {
        var processes: Set<SimulatedProcess> = []
        var isServiceDown = false
        /// The size of the replica that has changed last.
        var dataBytes = 0
        /// Counts as data on each server. Real data of that size would make a run many times slower.
        var ballastBytes = 0
    }

    private let timerDelay: Duration
    private let state = Mutex(State())

    init(seed: UInt64) { timerDelay = .milliseconds(1 + seed % 5) }

    func configure(_ options: inout ActorClusterOptions) {
        options.memoryLimitBytes = Self.memoryLimitBytes
        options.durable.changeHooks { hooks in
            hooks.countedBytes = { [self] bytes in
                state.withLock { state in
                    state.dataBytes = bytes
                    return bytes + state.ballastBytes
                }
            }
        }
        options.durable.addSurprises { [timerDelay] in
            $0.kind == .lateTimer && $0.subject.hasPrefix(Nightly.kind + "/") ? timerDelay : nil
        }
    }

    /// Does nothing if this process has registered the kinds.
    func register(on program: DurableProgram) throws {
        guard state.withLock({ $0.processes.insert(program.process).inserted }) else { return }
        let cluster = program.cluster
        _ = try cluster.host(Archive.self)
        _ = try cluster.host(Nightly.self)
        try cluster.run(Nightly.report) { date, _ in date }
        let options = JobOptions(backoff: RestartBackoff(.milliseconds(100), upTo: .seconds(10)))
        try cluster.run(Summary.self, options: options) { [self, clock = cluster.system.clock] job, attempt in
            while state.withLock({ $0.isServiceDown }) { try await clock.sleep(for: .milliseconds(100)) }
            guard attempt.number <= job.failureCount else { return String(repeating: "s", count: job.valueBytes) }
            try attempt.saveCheckpoint(attempt.number)
            throw JobWork.Unavailable()
        }
    }

    /// While the service is down, summaries wait for it.
    func setService(isDown: Bool) { state.withLock { $0.isServiceDown = isDown } }

    /// Takes effect with the next command.
    ///
    /// - Parameter bytes: how much the data may still grow. Negative if it exceeds the limit, and nil for no ballast.
    func setFreeMemory(bytes: Int?) {
        // Half of the limit is for data.
        state.withLock { state in
            state.ballastBytes = bytes.map { Self.memoryLimitBytes / 2 - state.dataBytes - $0 } ?? 0
        }
    }
}

extension CalmCluster {
    /// Returns a server's cluster, after all servers have registered the kinds of the office.
    func openOffice() async throws -> ActorCluster {
        for program in deployment.members.compactMap(deployment.servers.program) {
            try jobWork.office.register(on: program)
        }
        await pass(.milliseconds(500))
        return try program.cluster
    }
}
