internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveCluster
internal import RaftCore
internal import Synchronization

/// The part of `Deployments` that no shutdown can finish, and its checker.
///
/// A singleton gets a backlog of 30 s, and must receive all letters of each sender in order. A worker in a group gets a
/// long job, and the group may lose only the jobs that are on their way when it leaves.
final class SlowWork: Sendable {
    struct Letter: Codable, Sendable {
        let sender: UInt64
        let number: Int
    }

    struct Job: Codable, Sendable {
        let number: Int
        var milliseconds = 1
    }

    /// What a server has of it.
    struct Actors: Sendable {
        let singleton: ActorRef<Letter>
        let group: Group<Job>
        let worker: ActorRef<Job>
    }

    private struct Reader: AsyncBehavior {
        let work: SlowWork

        func receive(_ letter: Letter, _ context: borrowing Context<Letter>) async throws {
            try await context.sleep(for: .milliseconds(250))
            work.state.withLock { $0.received[letter.sender, default: []].append(letter.number) }
        }
    }

    private struct Worker: AsyncBehavior {
        let work: SlowWork

        func receive(_ job: Job, _ context: borrowing Context<Job>) async throws {
            try await context.sleep(for: .milliseconds(job.milliseconds))
            work.state.withLock { $0.openJobs[job.number] = nil }
        }
    }

    private struct State {
        var lastNumber = 0
        var sent: [UInt64: [Int]] = [:]
        var received: [UInt64: [Int]] = [:]
        /// When each was sent.
        var openJobs: [Int: Duration] = [:]
        var departures: [Duration] = []
    }

    /// How much longer a stop may take.
    static let backlogTime = Duration.seconds(35)
    private static let transitTime = Duration.milliseconds(100)

    private let state = Mutex(State())

    func start(on cluster: ActorCluster, in simulation: Simulation) throws -> Actors {
        let singleton = try cluster.singleton("slow") { _ in Reader(work: self) }
        let group = try cluster.group("workers", of: Job.self)
        let worker = try cluster.system.spawn { Worker(work: self) }
        group.changes.observe { [self] change in
            if case .left(worker) = change { state.withLock { [now = simulation.time] in $0.departures.append(now) } }
        }
        group.join(worker)
        return Actors(singleton: singleton, group: group, worker: worker)
    }

    /// Call this just before the server of `busy` stops.
    ///
    /// - Parameter senders: the servers that stay.
    func pileUp(at busy: Actors, from senders: [(id: NodeID, actors: Actors)]) {
        busy.worker.send(Job(number: 0, milliseconds: 3000))
        for turn in 0..<120 { sendLetter(from: senders[turn % senders.count]) }
    }

    /// Sends jobs for 4 s, and a few letters until the singleton has moved.
    func produce(from sender: (id: NodeID, actors: Actors), in simulation: Simulation) async {
        for turn in 0..<100 where !Task.isCancelled {
            await simulation.sleep(for: .milliseconds(turn < 80 ? 50 : 800))
            if turn >= 90 { sendLetter(from: sender) }
            guard turn < 80, let member = sender.actors.group.nextMember() else { continue }
            let number = state.withLock { [now = simulation.time] state in
                state.lastNumber += 1
                state.openJobs[state.lastNumber] = now
                return state.lastNumber
            }
            member.send(Job(number: number))
        }
    }

    private func sendLetter(from sender: (id: NodeID, actors: Actors)) {
        let number = state.withLock { [id = sender.id.rawValue] state in
            state.lastNumber += 1
            state.sent[id, default: []].append(state.lastNumber)
            return state.lastNumber
        }
        sender.actors.singleton.send(Letter(sender: sender.id.rawValue, number: number))
    }

    /// What is missing may still arrive.
    var finding: String? {
        state.withLock { state in
            for (sender, sent) in state.sent.sorted(by: { $0.key < $1.key }) where state.received[sender] != sent {
                let received = state.received[sender] ?? []
                let fate = received == received.sorted() ? "\(received.count) of \(sent.count)" : "in another order the"
                return "the slow singleton has received \(fate) letters of server-\(sender)"
            }
            let lost = state.openJobs.values.count { sent in
                !state.departures.contains { (sent - Self.transitTime...sent + Self.transitTime).contains($0) }
            }
            return lost > 0 ? "the group has lost \(lost) jobs that were not on their way when a worker left" : nil
        }
    }
}
