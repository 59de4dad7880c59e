import ConclaveCluster
import Dispatch

private struct FaultyRecord: DurableBehavior {
    static let kind = "faulty"
    /// Entered while turns must hang.
    static let outage = DispatchGroup()

    func receive(_ message: consuming Faulty.Message, _ turn: inout Turn<Self>) throws {
        if case .hang = message { Self.outage.wait() }
        throw Failure()
    }
}

private struct JobStarter: DurableBehavior {
    enum Message: Codable, Sendable {
        case start
        case ended
    }

    static let kind = "starter"
    static let job = JobKind<Int, Int, Message>("failing", input: Int.self) { _ in .ended }

    func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        if case .start = message { try turn.start(Self.job, with: 0) }
    }
}

/// Lets durable turns hang for as long as it lives.
private struct Outage: Behavior {
    func started(_ context: borrowing Context<Void>) { FaultyRecord.outage.enter() }
    func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {}
    func stopping(_ reason: ExitReason, _ context: borrowing Context<Void>) { FaultyRecord.outage.leave() }
}

extension Trial {
    /// Starts two servers that keep their logs in memory, and talk over loopback.
    fileprivate func startServers() async throws -> (near: ActorCluster, far: ActorCluster) {
        var first = ActorClusterOptions(directory: "", isNewCluster: true)
        first.storage = .memory()
        var second = ActorClusterOptions(joiningAs: NodeID(2), directory: "")
        second.storage = .memory()
        // The first server then keeps its majority when the second stops.
        second.mayVote = false
        let near = try await ActorCluster(first, in: system)
        let far = try await ActorCluster(second, in: otherSystem)
        try await near.add(far.id, at: far.address, timeout: patience)
        return (near, far)
    }
}

extension Shape {
    static var ofCluster: [Shape] { ofRemoteActor + ofAbsentSingleton + ofDurableKey + ofDurableKeys + [ofJobs] }

    private static var ofRemoteActor: [Shape] {
        ofTarget("remote actor") { trial in
            let (near, far) = try await trial.startServers()
            try await far.register(far.system.spawn(options: Trial.restarting) { Faulty() }, as: "faulty")
            return Target(try await near.find("faulty", of: Faulty.Message.self)) { await far.stop() }
        }
    }

    private static var ofAbsentSingleton: [Shape] {
        ofWaits("absent singleton") { trial in
            let near = try await trial.startServers().near
            let target = Target(try near.singleton("absent", of: Faulty.Message.self)) { await near.stop() }
            return (target.hang, target.stop)
        }
    }

    /// The calls wait at the owner, behind a turn that hangs.
    private static var ofDurableKey: [Shape] { ofTarget("one durable key") { try await host($0, keys: 1) } }

    /// The calls wait at the caller's server, because the kind has no host.
    private static var ofDurableKeys: [Shape] {
        let waits = ofWaits("many durable keys") { trial in
            let far = try await trial.startServers().far
            let target = Target(try far.reference(to: FaultyRecord.self), keys: .max) {
                // `stop` would wait 30 s for a host.
                await far.system.shutdown(within: .milliseconds(200))
            }
            return (target.hang, target.stop)
        }
        return waits + [Shape("many durable keys: failures") { try await $0.fail(host($0, keys: .max).fail) }]
    }

    private static var ofJobs: Shape {
        Shape("durable jobs: failures and retries") { trial in
            let near = try await trial.startServers().near
            let starters = try near.host(JobStarter.self)
            let retries = Channel<Void>(capacity: trial.count)
            let options = JobOptions(attempts: 2, backoff: RestartBackoff(.milliseconds(1), upTo: .milliseconds(1)))
            try near.run(JobStarter.job, options: options) { _, attempt in
                if attempt.number == 2 { try await retries.send(()) }
                throw Failure()
            }
            try await trial.measure {
                for number in 0..<trial.count { try await starters.sendWhenRoom(.to("\(number)", .start)) }
                for _ in 0..<trial.count { try await retries.receive() }
            }
        }
    }

    private static func host(_ trial: Trial, keys: Int) async throws -> Target {
        let (near, far) = try await trial.startServers()
        try far.host(FaultyRecord.self)
        let outage = try far.system.spawn { Outage() }
        let target = Target(try near.reference(to: FaultyRecord.self), keys: keys) {
            outage.stop()
            await near.stop()
        }
        // Fails as soon as the key has an owner.
        try? await target.fail(0, patience)
        return target
    }
}
