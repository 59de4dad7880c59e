import Conclave
import ConclaveClusterState
import ConclaveRemote
import RaftCore

/// Delays the end of the other actors until the membership actor has handed everything over, and the mail has left.
///
/// The asks fail at once if the membership actor has failed.
struct HandoverStep: AsyncBehavior {
    let parts: ClusterParts
    let membershipActor: ActorRef<MembershipActor.Message>

    private var local: LocalServer { parts.local }
    private var timeout: Duration { .nanoseconds(local.times.operationTimeout) }

    func receive(_ message: consuming Never, _ context: borrowing Context<Never>) async {}

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Never>) async throws {
        await flushRouters(isLast: false)
        // `GracefulStop` has its own deadlines.
        try? await membershipActor.ask(timeout: .seconds(86_400)) { .handOver($0) }
        await flushRouters(isLast: true)
        await flushConnections()
    }

    private func flushRouters(isLast: Bool) async {
        let routes = try? await membershipActor.ask(timeout: timeout) { .routesToFlush($0) }
        await withTaskGroup(of: Void.self) { group in
            for route in routes ?? [] { group.addTask { _ = await route.flush(isLast: isLast) } }
        }
    }

    /// The end of an association discards what waits for it.
    private func flushConnections() async {
        await withTaskGroup(of: Void.self) { group in
            for peer in parts.links.remote.traffic {
                guard peer.queuedBytes > 0 || peer.unconfirmedBytes > 0 && !peer.isSilent else { continue }
                group.addTask { await flush(peer) }
            }
        }
    }

    private func flush(_ peer: RemoteTraffic) async {
        let server = peer.server
        // Senders that continue must not delay the stop for ever. Their messages may share frames with those that wait
        // now, so twice these bytes count as progress.
        let goal = peer.bytesSent + 2 * peer.queuedBytes
        let isFlushed = await local.flush {
            await waitForArrival(at: server)
        } progress: {
            let current = traffic(to: server)
            return UInt64(clamping: min(current.bytesSent - current.unconfirmedBytes, goal))
        }
        guard !isFlushed else { return }
        let left = traffic(to: server)
        let bytes = left.queuedBytes + left.unconfirmedBytes
        let text = "the stop no longer waits for \(bytes) bytes of messages to \(server). They may be lost"
        local.log(.warning, text, ["bytes": "\(bytes)"], printed: true)
    }

    private func waitForArrival(at server: NodeID) async {
        while traffic(to: server).queuedBytes > 0 {
            do { try await local.system.clock.sleep(for: timeout / 100) } catch { return }
        }
        // Any answer shows that the earlier frames have arrived. After an error, the peer or the connection has ended.
        let address = RemoteAddress(server: server, process: 0, export: 0)
        _ = try? await parts.links.remote.inbox(at: server).ask(timeout: .seconds(86_400)) { .isAlive(address, $0) }
    }

    private func traffic(to server: NodeID) -> RemoteTraffic {
        parts.links.remote.traffic.first { $0.server == server } ?? RemoteTraffic(server: server)
    }
}
