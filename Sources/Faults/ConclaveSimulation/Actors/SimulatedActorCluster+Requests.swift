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
        guard steps[0].id == id else { return await actorHost(id).request(steps[0]) }
        // A server that removes itself stops, even if the call fails. So it gets one attempt.
        guard case .remove = steps[0], selfRemovals.withLock({ $0.insert(id).inserted }) else { return nil }
        defer { if self.cluster(on: id) === cluster { kill(id) } }
        return await actorHost(id).request(steps[0])
    }
}

extension ActorHost {
    /// Returns nil if the process or the run ends first.
    func request(_ step: ConfigurationStep) async -> OperatorReply? {
        switch step {
        case .add(let record):
            await request(accepting: .alreadyMember) { try await $0.add(record.id, at: record.peerAddress) }
        case .remove(let server): await request(accepting: .noSuchMember) { try await $0.remove(server) }
        default: preconditionFailure("an actor cluster has no call for '\(OperatorText.text(.change([step])))'")
        }
    }

    /// - Parameter reason: the refusal which shows that an earlier attempt has succeeded.
    private func request(
        accepting reason: ChangeRefused.Reason,
        _ body: @escaping @Sendable (ActorCluster) async throws -> Void
    ) async -> OperatorReply? {
        await call { cluster in
            var reply = OperatorReply(isDone: true, text: "done")
            do { try await body(cluster) } catch {
                reply = OperatorReply(isDone: (error as? ChangeRefused)?.reason == reason, text: "\(error)")
            }
            // The trace of a failed run has the servers' logs.
            cluster.system.logLines.publish(
                LogLine(.info, "operators at \(cluster.id): \(reply.text)", event: "operators", [:])
            )
            return reply
        }
    }
}
