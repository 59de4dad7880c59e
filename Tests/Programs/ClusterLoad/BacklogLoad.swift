import ConclaveCluster

/// Lets one key drain a long backlog, and times the writes of other keys meanwhile.
struct BacklogLoad {
    private static let sendsPerTurn = 1000

    let cluster: ActorCluster

    /// Stores messages for a kind that no server hosts yet.
    func pileUp(count: Int) async throws -> Figures {
        let feeders = try cluster.host(Feeder.self)
        for _ in 0..<count / Self.sendsPerTurn {
            _ = try await feeders.ask("feeder", timeout: DurableLoad.timeout) {
                .init(count: Self.sendsPerTurn, reply: $0)
            }
        }
        return [:]
    }

    /// Hosts that kind, and writes until its backlog is gone.
    func drain() async throws -> Figures {
        _ = try cluster.host(Sink.self)
        return try await timeWrites { count in
            guard count % 50 == 0 else { return false }
            return try await cluster.durableActors.kinds().allSatisfy { $0.waitingMessages == 0 }
        }
    }

    /// Makes one write every 5 ms, each to another key.
    func timeWrites(until isDone: (_ count: Int) async throws -> Bool) async throws -> Figures {
        let cells = try cluster.host(Cell.self)
        let start = ContinuousClock.now
        var times = [Duration]()
        repeat {
            let begin = ContinuousClock.now
            let value = Array("\(begin)".utf8)
            _ = try await cells.ask("key:\(times.count % 1000)", timeout: DurableLoad.timeout) { .set(value, $0) }
            times.append(.now - begin)
            try await Task.sleep(until: begin + .milliseconds(5))
        } while try await !isDone(times.count)
        times.sort()
        return [
            "p99": times[times.count * 99 / 100] / .milliseconds(1), "max": times[times.count - 1] / .milliseconds(1),
            "seconds": (.now - start) / .seconds(1),
        ]
    }
}

private struct Feeder: DurableBehavior {
    struct Message: Codable {
        let count: Int
        let reply: Reply<Done>
    }

    static let kind = "feeder"

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        for _ in 0..<message.count { try turn.send(1, to: Sink.self, key: "sink") }
        message.reply()
    }
}

/// Like a session, it restarts a timer in each turn.
private struct Sink: DurableBehavior {
    static let kind = "sink"
    var total = 0

    mutating func receive(_ amount: consuming Int, _ turn: inout Turn<Self>) throws {
        total += amount
        try turn.startTimer("idle", after: .seconds(1800), send: 0)
    }
}
