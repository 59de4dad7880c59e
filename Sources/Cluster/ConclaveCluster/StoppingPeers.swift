import Conclave
import ConclaveClusterState
import ConclaveRemote
import RaftCore

/// Lets servers stop in step if no majority remains without them. Any thread may use it.
///
/// A server asks its peers, because a peer announces its stop only when it closes. A server waits only for a stage that
/// it has passed itself, so no two wait for each other. No two stops begin at the same instant, so a server also waits
/// a moment for peers that still run.
final class StoppingPeers: Sendable {
    private enum Answer { case runs, stops(hasPassed: Bool), failed, timedOut }

    private struct State {
        /// The peers that stop, and whether each had passed the stage of the last question that it answered.
        var stopping: [NodeID: Bool] = [:]
        /// Peers that have never answered. They are asked again only while they are expected to stop.
        var silent: Set<NodeID> = []
    }

    private static let pollInterval = Duration.milliseconds(10)

    private let parts: ClusterParts
    private let state = Guarded(State())

    init(_ parts: ClusterParts) { self.parts = parts }

    /// Whether a peer is known to stop too.
    var isAnyKnown: Bool {
        !state.withLock { $0.stopping.isEmpty } || peers.contains(where: parts.localStatus.isClosing)
    }

    /// Returns when a majority will remain, or all peers that stop have passed `stage`.
    ///
    /// - Parameter limit: until then, each other server counts as one that is about to stop.
    func wait(through stage: StopStage, expectingOthersUntil limit: Nanoseconds = 0) async {
        while await !majorityRemains(askingAbout: stage) {
            if parts.local.now < limit, mayAnyNeedVote {
                state.withLock { $0.silent = [] }
            } else if !isAnyBehind {
                return
            }
            do { try await parts.local.system.clock.sleep(for: Self.pollInterval) } catch { return }
        }
    }

    /// Asks the peers whether a majority of the voters runs and does not stop.
    func majorityRemains(askingAbout stage: StopStage = .working) async -> Bool {
        let voters = parts.replica.raft.status.current.voters
        return await withTaskGroup(of: (NodeID, Answer).self) { group in
            for peer in peers { group.addTask { (peer, await self.ask(peer, about: stage)) } }
            defer { group.cancelAll() }
            var runningCount = 0
            for await (peer, answer) in group {
                record(answer, of: peer)
                if case .runs = answer, voters.contains(peer) { runningCount += 1 }
                if 2 * runningCount > voters.count { return true }
            }
            return false
        }
    }

    private var peers: [NodeID] {
        let ownership = parts.replica.view.ownership
        let silent = state.withLock { $0.silent }
        return parts.localStatus.shared.withLock { $0.peers }.keys.sorted().filter {
            !silent.contains($0) && ownership.membership(of: $0)?.phase != .suspended
        }
    }

    private var isAnyBehind: Bool {
        let stopping = state.withLock { $0.stopping }
        return peers.contains { stopping[$0] == false }
    }

    /// Uses Raft's members, because a server that has just started votes before its actors have a connection.
    private var mayAnyNeedVote: Bool {
        let raft = parts.replica.raft.status.current
        guard raft.leader != nil || parts.localStatus.hasMajority, !parts.localStatus.isStranded else { return false }
        let stopping = state.withLock { $0.stopping }
        return raft.configuration.members.contains {
            $0 != parts.local.id && stopping[$0] == nil && !parts.localStatus.isClosing($0)
        }
    }

    private func record(_ answer: Answer, of peer: NodeID) {
        state.withLock { state in
            switch answer {
            case .runs: state.stopping[peer] = nil
            case .stops(let hasPassed): state.stopping[peer] = hasPassed
            case .timedOut: if state.stopping[peer] == nil { state.silent.insert(peer) }
            case .failed: break
            }
        }
    }

    private func ask(_ peer: NodeID, about stage: StopStage) async -> Answer {
        func isUpTo(_ stage: StopStage) async throws -> Bool {
            let timeout = Duration.nanoseconds(parts.local.times.operationTimeout)
            return try await parts.links.remote.inbox(at: peer).ask(timeout: timeout) {
                .question(.isUpTo(stage), to: peer, $0)
            }
        }
        do {
            guard try await isUpTo(.done) else { return .runs }
            return .stops(hasPassed: try await !isUpTo(stage))
        } catch AskError.timeout {
            return .timedOut
        } catch {
            // The queue to the peer is full, or the connection has ended. The last answer stays.
            return .failed
        }
    }
}
