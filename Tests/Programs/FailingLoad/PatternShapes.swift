import ConclaveCluster
import Dispatch

extension Shape {
    static var ofPatterns: [Shape] {
        let keys = ofKeys("one key", 1) + ofKeys("many keys", .max)
        return keys + ofChildren + ofPool + ofAgent + ofChannel
    }

    private static func ofKeys(_ name: String, _ keys: Int) -> [Shape] {
        ofTarget(name) { trial in
            let actors = try trial.system.spawn(options: Trial.cancelling) {
                KeyedActors(idleTime: patience, options: Trial.restarting) { (_: String) in Faulty() }
            }
            return Target(actors, keys: keys) { actors.stop() }
        }
    }

    /// The children of a dynamic supervisor. Each has a name, a group and a topic.
    private static var ofChildren: [Shape] {
        ofTarget("children") { trial in
            let parent = try trial.system.spawn {
                DynamicSupervisor(options: Trial.restarting, intensity: Trial.intensity) { (_: Int) in Faulty() }
            }
            let group = trial.system.registry.group("all", of: Faulty.Message.self)
            let topic = Topic<Int>()
            var children: [ActorRef<Faulty.Message>] = []
            for number in 0..<trial.count {
                let child = try await parent.start(number)
                try trial.system.registry.register("\(number)", child)
                group.join(child)
                topic.subscribe(child) { _ in nil }
                children.append(child)
            }
            return Target { [children] number, timeout, request in
                _ = try await children[number].ask(timeout: timeout) { request($0) }
            } stop: {
                parent.stop()
                _ = try? await parent.terminated()
                topic.finish()
            }
        }
    }

    private static var ofPool: [Shape] {
        let waits = ofWaits("pool") { trial in
            let pool = try makePool(trial, jobTimeLimit: patience)
            return ({ try await pool.submit($0, timeout: $1) }, { pool.stop() })
        }
        let limits = Shape("pool: time limits and retries") { trial in
            let pool = try makePool(trial, jobTimeLimit: .milliseconds(10))
            try await trial.fail { try await pool.submit($0, timeout: $1) }
        }
        return waits + [limits]
    }

    /// The number of workers grows with that of the jobs.
    private static func makePool(_ trial: Trial, jobTimeLimit: Duration) throws -> WorkerPool<Int, Void> {
        var options = PoolOptions(queueLimit: trial.count, retries: 1, shutdown: .timeout(.milliseconds(1)))
        options.jobTimeLimit = jobTimeLimit
        options.cancelsJobWhenCallerGivesUp = true
        return try WorkerPool(workers: trial.count / 5, in: trial.system, options: options) { (_: Int) in
            try await Task.sleep(for: patience)
        }
    }

    private static var ofAgent: [Shape] {
        let waits = ofWaits("agent") { trial in
            let options = SpawnOptions(shutdown: .brutalKill)
            let agent = try Agent(0, in: trial.system, name: nil, options: options)
            let gate = DispatchSemaphore(value: 0)
            agent.sendBlocking { _ in gate.wait() }
            Task {
                _ = try? await agent.terminated()
                gate.signal()
            }
            return ({ _, timeout in try await agent.ask(timeout: timeout) { $0 += 1 } }, { agent.stop() })
        }
        let failures = Shape("agent: failures") { trial in
            let agent = Agent(0, in: trial.system, onError: .continue { _, _ in })
            try await trial.fail { _, timeout in try await agent.ask(timeout: timeout) { _ in throw Failure() } }
        }
        return waits + [failures]
    }

    private static var ofChannel: [Shape] {
        [
            Shape("channel: cancelled senders") { trial in
                let channel = Channel<Int>(capacity: 0)
                try await trial.cancel { number, _ in try await channel.send(number) }
            },
            Shape("channel: cancelled selects") { trial in
                let channels = [Channel<Int>(capacity: 0), Channel<Int>(capacity: 0)]
                try await trial.cancel { _, _ in _ = try await select(channels.map { .receive(from: $0) { $0 } }) }
            },
            Shape("channel: close") { trial in
                let channel = Channel<Int>(capacity: 0)
                try await trial.failWaiting(
                    { number, _ in try await channel.send(number) },
                    by: { _ in channel.close() }
                )
            },
        ]
    }
}
