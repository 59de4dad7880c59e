import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Iterates over a journal's states in a task on one server.
private final class Watcher: Sendable {
    private let content = Mutex<(states: [[Int]], error: (any Error)?, task: Task<Void, Never>?)>(([], nil, nil))

    init(_ key: String, on server: NodeID, in world: DurableWorld, pause: Duration = .zero) throws {
        let cluster = try world.cluster(server)
        try world.simulation.run {
            let task = Task(executorPreference: cluster.system.taskExecutor) {
                do {
                    for try await journal in cluster.states(of: Journal.self, key: key) {
                        self.content.withLock { $0.states.append(journal.entries) }
                        if pause > .zero { try await cluster.system.clock.sleep(for: pause) }
                    }
                } catch {
                    self.content.withLock { $0.error = error }
                }
            }
            self.content.withLock { $0.task = task }
        }
        try world.simulation.advance(by: .milliseconds(100))
    }

    var states: [[Int]] { content.withLock { $0.states } }
    var error: (any Error)? { content.withLock { $0.error } }
    var reason: ClusterError.Reason? { (error as? ClusterError)?.reason }

    func cancel() { content.withLock { $0.task }?.cancel() }
}

private struct RetypedJournal: DurableBehavior {
    static let kind = Journal.kind
    var entries = ""

    func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

/// Reads a journal, and differs each time that it is decoded.
private struct MarkedJournal: DurableBehavior {
    final class Mark: Sendable {}
    enum CodingKeys: CodingKey { case entries, padding }

    static let kind = Journal.kind
    let mark = Mark()
    var entries: [Int] = []
    var padding: [UInt8]?

    func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

@Suite(.admitted(.computing)) struct WatchTests {
    private let world: DurableWorld

    init() throws { world = try DurableWorld() }

    private func follower() throws -> NodeID {
        let leader = try world.cluster(NodeID(1)).status.leader
        return try #require(world.running.first { $0 != leader })
    }

    @Test("a watch begins with the committed state, and follows changes and a deletion")
    func follows() throws {
        let key = try world.key(on: NodeID(1))
        let early = try Watcher(key, on: NodeID(2), in: world)
        try world.ask(key, .append(1))
        let late = try Watcher(key, on: NodeID(3), in: world)
        for step in [Journal.Step.failUnlessItHas(1), .append(2), .delete] { try world.ask(key, step) }
        try world.simulation.advance(by: .seconds(1))
        #expect(early.states == [[], [1], [1, 2], []])
        #expect(late.states == [[1], [1, 2], []])
    }

    @Test("the watches of a key share one decoded value of each state")
    func sharedValue() throws {
        try world.ask("a", .append(1))
        let cluster = try world.cluster(NodeID(1))
        let journals = try world.journals()
        let states = try world.simulation.run {
            var watches = (0..<5).map { _ in cluster.states(of: MarkedJournal.self, key: "a").makeAsyncIterator() }
            var states: [MarkedJournal] = []
            for round in 2...3 {
                for index in watches.indices { states.append(try #require(try await watches[index].next())) }
                _ = try await journals.ask("a") { .init(steps: [.append(round)], reply: $0) }
            }
            return states
        }
        #expect(states.map(\.entries.count) == [1, 1, 1, 1, 1, 2, 2, 2, 2, 2])
        #expect(Set(states.map { ObjectIdentifier($0.mark) }).count == 2)
    }

    @Test("the first state has every committed turn, even on a server that lags", .proves("job-4"))
    func firstStateIsCurrent() throws {
        let lagging = try follower()
        let writer = world.others(than: lagging)[0]
        let key = try world.key(on: writer)
        world.servers.partition([lagging])
        try world.ask(key, .append(1), through: writer)
        let watcher = try Watcher(key, on: lagging, in: world)
        world.servers.heal()
        try world.wait(.seconds(10)) { !watcher.states.isEmpty }
        #expect(watcher.states == [[1]])
    }

    @Test("a watch continues when the actor's owner is killed", .proves("job-4"))
    func move() throws {
        let owner = try follower()
        let key = try world.key(on: owner)
        let other = world.others(than: owner)[0]
        let watcher = try Watcher(key, on: other, in: world)
        try world.ask(key, .append(1), through: other)
        world.servers.kill(owner)
        try world.simulation.advance(by: .seconds(2))
        try world.ask(key, .append(2))
        try world.simulation.advance(by: .seconds(1))
        #expect(watcher.states == [[], [1], [1, 2]] && watcher.error == nil)
    }

    @Test("a watch gets a change that reaches its server only in a snapshot", .proves("job-4"))
    func snapshot() throws {
        let world = try DurableWorld { $0.lease = .seconds(20) }
        let leader = try #require(try world.cluster(NodeID(1)).status.leader)
        let lagging = world.others(than: leader)[0]
        let key = try world.key(on: leader)
        let filler = try world.key(on: leader, prefix: "filler")
        let watcher = try Watcher(key, on: lagging, in: world)
        world.servers.partition([lagging])
        try world.ask(key, .append(1), through: leader)
        for number in 0..<300 { try world.ask(filler, .append(number), through: leader) }
        world.servers.heal()
        try world.wait(.seconds(15)) { try world.cluster(lagging).replica.view.content.restores > 0 }
        try world.simulation.advance(by: .milliseconds(100))
        #expect(watcher.states == [[], [1]] && watcher.error == nil)
    }

    @Test("each of many readers of one key gets each state once, whenever it has begun")
    func manyReaders() throws {
        var watchers: [Watcher] = []
        for number in 0..<5 {
            watchers.append(try Watcher("a", on: NodeID(2), in: world))
            try world.ask("a", .append(number))
        }
        try world.simulation.advance(by: .seconds(1))
        for (index, watcher) in watchers.enumerated() { #expect(watcher.states == (index...5).map { Array(0..<$0) }) }
    }

    @Test("a slow reader skips states, and gets the latest", .proves("job-4"))
    func slowReader() throws {
        let watcher = try Watcher("a", on: NodeID(2), in: world, pause: .seconds(5))
        for number in 1...3 { try world.ask("a", .append(number)) }
        try world.simulation.advance(by: .seconds(11))
        #expect(watcher.states == [[], [1, 2, 3]])
    }

    @Test("a watch throws after a lease without a majority, and when its server stops", .proves("job-4"))
    func failures() throws {
        let cut = try follower()
        let other = world.others(than: cut)[0]
        let watchers = try [cut, other].map { try Watcher("a", on: $0, in: world) }
        world.servers.partition([cut])
        try world.simulation.advance(by: .milliseconds(1500))
        #expect(watchers[0].error == nil)
        try world.simulation.advance(by: .milliseconds(700))
        #expect(watchers.map(\.reason) == [.noMajority, nil])
        let late = try Watcher("a", on: cut, in: world)
        try world.simulation.advance(by: .seconds(10))
        #expect(late.reason == .noMajority && late.states.isEmpty)
        let cluster = try world.cluster(other)
        try world.simulation.run { await cluster.stop() }
        try world.simulation.settle()
        #expect(watchers[1].reason == .stopped)
    }

    @Test("a watch throws when its server's actors are killed")
    func killed() throws {
        let watcher = try Watcher("a", on: NodeID(1), in: world)
        let cluster = try world.cluster(NodeID(1))
        try world.simulation.run { cluster.actors.supervisor.kill() }
        try world.simulation.settle()
        #expect(watcher.reason == .stopped)
    }

    @Test("a watch that is cancelled, left or failed frees its place")
    func release() throws {
        let cluster = try world.cluster(NodeID(1))
        let watcher = try Watcher("a", on: NodeID(1), in: world)
        try world.ask("a", .append(1))
        try world.simulation.run { for try await _ in cluster.states(of: Journal.self, key: "a") { break } }
        let error = #expect(throws: ClusterError.self) {
            try world.simulation.run { for try await _ in cluster.states(of: RetypedJournal.self, key: "a") {} }
        }
        #expect(error?.reason == .incompatible)
        #expect(cluster.replica.view.watches.count == 1)
        try world.simulation.run { watcher.cancel() }
        try world.simulation.settle()
        #expect(watcher.error is CancellationError)
        #expect(cluster.replica.view.watches.count == 0)
        #expect(try Watcher("", on: NodeID(1), in: world).reason == .invalid)
    }

    @Test("a server refuses a watch beyond 100,000")
    func limit() throws {
        let watches = StateWatches()
        let actor = try ActorKey(kind: "a", key: "b")
        var streams = try (0..<StateWatches.limit).map { _ in try watches.add(for: actor, on: nil).1 }
        #expect(#expect(throws: ClusterError.self) { try watches.add(for: actor, on: nil) }?.reason == .limit)
        streams.removeLast()
        _ = try withExtendedLifetime(streams) { try watches.add(for: actor, on: nil) }
    }

    @Test("a wait outlasts a time without a majority, and says why it has timed out")
    func wait() throws {
        let cut = try follower()
        let cluster = try world.cluster(cut)
        let other = world.others(than: cut)[0]
        func wait(seconds: Int, for count: Int, meanwhile: @escaping @Sendable () async -> Void = {}) throws -> [Int] {
            try world.simulation.run {
                async let journal = cluster.wait(for: Journal.self, key: "a", timeout: .seconds(seconds)) {
                    $0.entries.count >= count
                }
                await meanwhile()
                return try await journal.entries
            }
        }
        #expect(try wait(seconds: 1, for: 0) == [])
        #expect(#expect(throws: ClusterError.self) { try wait(seconds: 1, for: 1) }?.reason == .timeout)
        let journals = try world.journals(other)
        let entries = try wait(seconds: 60, for: 1) { [world] in
            await world.simulation.sleep(for: .seconds(1))
            world.servers.partition([cut])
            await world.simulation.sleep(for: .seconds(20))
            journals.send(.init(steps: [.append(7)]), to: "a")
            world.servers.heal()
        }
        #expect(entries == [7])
        world.servers.partition([cut])
        #expect(#expect(throws: ClusterError.self) { try wait(seconds: 5, for: 1) }?.reason == .noMajority)
        #expect(cluster.replica.view.watches.count == 0)
    }
}
