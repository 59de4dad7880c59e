import ConclaveCluster

/// Fills the memory limit with one kind of stored thing.
struct MemoryLoad {
    enum Thing: String, Codable { case keys, timers, requests, messages, jobs }

    private static let callers = 64
    private static let timeout = Duration.seconds(60)

    let cluster: ActorCluster

    /// Returns when the server has loaded the inboxes, and runs turns.
    func host() async throws -> Figures {
        _ = try await cluster.host(Filler.self).ask("probe", timeout: Self.timeout) { .read($0) }
        return [:]
    }

    /// Adds things until the limit refuses each caller. Reports how many are stored.
    func fill(with thing: Thing) async throws -> Figures {
        let fillers = try cluster.host(Filler.self)
        let turns = try await withThrowingTaskGroup(of: Int.self) { group in
            for caller in 0..<Self.callers {
                group.addTask {
                    var turns = 0
                    do {
                        while true {
                            try await Self.add(thing, number: turns, of: caller, fillers)
                            turns += 1
                        }
                    } catch let error as ClusterError where error.reason == .limit {
                        return turns
                    }
                }
            }
            return try await group.reduce(0, +)
        }
        return ["count": Double(thing == .messages || thing == .jobs ? turns * Filler.batch : turns)]
    }

    private static func add(
        _ thing: Thing,
        number: Int,
        of caller: Int,
        _ fillers: ActorRef<KeyedMessage<String, Filler.Message>>
    ) async throws {
        guard thing == .requests else {
            _ = try await fillers.ask("\(caller)/\(number)", timeout: timeout) { .add(thing, $0) }
            return
        }
        // Each key gets 64 ids with the length of a UUID.
        let id = "00000000-0000-0000-0000-\(100_000_000_000 + number)"
        _ = try await fillers.ask("\(caller)/\(number / 64)", requestID: id, timeout: timeout) { .add(thing, $0) }
    }
}

private struct Filler: DurableBehavior {
    static let kind = "filler"
    /// The messages or jobs of one turn.
    static let batch = 10

    enum Message: Codable {
        case add(MemoryLoad.Thing, Reply<Done>)
        case read(Reply<Int>)
        case ended
    }

    var turns = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .add(let thing, let reply):
            turns += 1
            switch thing {
            case .keys, .requests: break
            case .timers: try turn.startTimer("idle", after: .seconds(86_400), send: .ended)
            case .messages: for number in 0..<Self.batch { try turn.send(number, to: Unhosted.self, key: turn.key) }
            case .jobs: for _ in 0..<Self.batch { try turn.start(Unrun()) }
            }
            reply()
        case .read(let reply): reply(turns)
        case .ended: break
        }
    }
}

/// No server hosts it, so its messages stay.
private struct Unhosted: DurableBehavior {
    static let kind = "unhosted"

    mutating func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

/// No server runs it.
private struct Unrun: DurableJob {
    static let kind = "unrun"

    func message(for outcome: JobOutcome<Void>) -> Filler.Message { .ended }
}
