// Operators add and remove servers through the public calls of `ActorCluster`.

internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveCluster
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

extension SimulatedActorCluster {
    func request(_ command: AdminCommand, at id: NodeID) async -> OperatorReply? {
        guard case .change(let steps) = command else { return await administrate(command, at: id) }
        guard let cluster = cluster(on: id) else { return nil }
        switch steps[0] {
        case .add(let record):
            guard record.id != id else { return nil }
            return await call(cluster, accepting: .alreadyMember) {
                try await $0.add(record.id, at: record.peerAddress)
            }
        case .remove(let server):
            // A server that removes itself stops, even if the call fails. So it gets one attempt.
            guard server != id || selfRemovals.withLock({ $0.insert(id).inserted }) else { return nil }
            defer { if server == id, self.cluster(on: id) === cluster { kill(id) } }
            return await call(cluster, accepting: .noSuchMember) { try await $0.remove(server) }
        default: preconditionFailure("an actor cluster has no call for '\(OperatorText.text(command))'")
        }
    }

    /// Runs `body` on the server's machine. Returns nil if the process or the run ends first.
    /// - Parameter reason: the refusal which shows that an earlier attempt has succeeded.
    private func call(
        _ cluster: ActorCluster,
        accepting reason: ChangeRefused.Reason,
        _ body: @escaping @Sendable (ActorCluster) async throws -> Void
    ) async -> OperatorReply? {
        let result = PendingReply()
        Task(executorPreference: cluster.system.taskExecutor) {
            var reply = OperatorReply(isDone: true, text: "done")
            do { try await body(cluster) } catch {
                reply = OperatorReply(isDone: (error as? ChangeRefused)?.reason == reason, text: "\(error)")
            }
            // The trace of a failed run has the servers' logs.
            cluster.system.logLines.publish(
                LogLine(.info, "operators at \(cluster.id): \(reply.text)", event: "operators", [:])
            )
            result.reply.withLock { [reply] in $0 = reply }
        }
        while self.cluster(on: cluster.id) === cluster, !Task.isCancelled {
            if let reply = result.reply.withLock({ $0 }) { return reply }
            await simulation.sleep(for: .milliseconds(20))
        }
        return nil
    }
}

private final class PendingReply: Sendable {
    let reply = Mutex<OperatorReply?>(nil)
}
