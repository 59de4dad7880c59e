import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Another build of `Journal`, which can read only states without entries.
private struct WordJournal: DurableBehavior {
    static let kind = Journal.kind
    var entries: [String] = []
    var padding: [UInt8]?

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private typealias Page = DurableChanges<Journal>.Page

extension ActorCluster {
    /// Up to the first current one.
    fileprivate func pages(after position: String?) async throws -> [Page] {
        var pages: [Page] = []
        for try await page in changes(of: Journal.self, after: position, timeout: .seconds(120)) {
            pages.append(page)
            if page.isCurrent { break }
        }
        return pages
    }
}

extension [Page] {
    fileprivate var end: String? { last?.end }

    /// Each key with its entries, or with "deleted".
    fileprivate var texts: [String] {
        get throws { try flatMap(\.changes).map { "\($0.key) \(try $0.state?.entries.description ?? "deleted")" } }
    }
}

extension DurableWorld {
    fileprivate func pages(after position: String? = nil, on server: UInt64 = 1) throws -> [Page] {
        let cluster = try cluster(NodeID(server))
        return try simulation.run { try await cluster.pages(after: position) }
    }
}

private func reason(_ call: () async throws -> Any?) async -> ClusterError.Reason? {
    do { _ = try await call() } catch { return (error as? ClusterError)?.reason }
    return nil
}

@Suite(.admitted(.realTime)) struct ChangeFeedTests {
    @Test("a reader continues on each server, also after restarts", .proves("feed-1", "feed-2"))
    func continuing() throws {
        let world = try DurableWorld { $0.durable.feedLimits.pageChanges = 2 }
        #expect(try world.pages().map(\.changes.count) == [0])
        for key in ["c", "a", "b", "c"] { try world.ask(key, .append(1)) }
        let first = try world.pages(on: 2)
        #expect(try first.texts == ["a [1]", "b [1]", "c [1, 1]"] && first.map(\.isCurrent) == [false, true])
        try world.ask("a", .delete)
        try world.ask("c")
        try world.ask("b", .append(2))
        for server in world.running { world.servers.kill(server) }
        for server in world.servers.servers { try world.servers.restart(server) }
        try world.settle()
        for server: UInt64 in 1...3 {
            #expect(try world.pages(after: first.end, on: server).texts == ["a deleted", "b [1, 2]"])
        }
        let rest = try world.pages(after: first[0].end, on: 3)
        #expect(try rest.texts == ["c [1, 1]", "a deleted", "b [1, 2]"])
        #expect(try world.pages(after: rest.end).map(\.changes.count) == [0])
    }

    @Test("a reader that is slower than the writes reaches a current page, and then waits", .proves("feed-4"))
    func steadyWrites() throws {
        let world = try DurableWorld(servers: 1) { $0.durable.feedLimits.pageChanges = 1 }
        let cluster = try world.cluster(NodeID(1))
        let journals = try world.journals()
        try world.simulation.run {
            @Sendable func append(_ number: Int) async throws {
                for key in ["a", "b", "c"] {
                    _ = try await journals.ask(key) { .init(steps: [.append(number)], reply: $0) }
                }
            }
            var reader = cluster.changes(of: Journal.self).makeAsyncIterator()
            var pages: [Page] = []
            for number in 1...6 {
                if number <= 3 { try await append(number) }
                if let page = try await reader.next() { pages.append(page) }
            }
            #expect(try pages.texts == ["a [1]", "b [1]", "c [1]", "a [1, 2, 3]", "b [1, 2, 3]", "c [1, 2, 3]"])
            #expect(pages.map(\.isCurrent) == [false, false, true, false, false, true])
            let writer = Task(executorPreference: cluster.system.taskExecutor) {
                try await cluster.system.clock.sleep(for: .seconds(20))
                #expect(cluster.replica.view.changeWaits.count == 1)
                _ = try await journals.ask("b") { .init(steps: [.delete], reply: $0) }
            }
            let last = try await reader.next()
            #expect(try last.map { try [$0].texts } == ["b deleted"])
            try await writer.value
        }
    }

    @Test("a page ends with the state that reaches 1 MiB")
    func largeStates() async throws {
        let state = StoredState(version: 0, bytes: Array(repeating: 0, count: 250_000))
        let changes = try (1...6).map {
            KeyChange(place: Timed(time: 1, value: try ClusterName("\($0)")), state: state)
        }
        var round = try await ChangeRound(.recent(changes), after: nil)
        #expect(round.takePage(FeedLimits()).count == 5)
    }

    @Test("a waiting reader ends after a cancellation, a lost majority and a stop", .proves("feed-4"))
    func endedWaits() throws {
        let world = try DurableWorld()
        let position = try world.pages().end
        func startReader(on server: UInt64) throws -> Task<String, Never> {
            let cluster = try world.cluster(NodeID(server))
            return Task(executorPreference: cluster.system.taskExecutor) {
                do { for try await _ in cluster.changes(of: Journal.self, after: position) {} } catch {
                    return (error as? ClusterError)?.reason.description ?? "\(type(of: error))"
                }
                return "ended"
            }
        }
        let readers = try [1, 2, 3].map(startReader)
        try world.simulation.advance(by: .seconds(1))
        readers[0].cancel()
        world.servers.partition([NodeID(2)])
        try world.simulation.advance(by: .seconds(5))
        #expect(try world.running.map { try world.cluster($0).replica.view.changeWaits.count } == [0, 0, 1])
        let ends = try world.simulation.run {
            await world.servers.stop(NodeID(3))
            return await [readers[0].value, readers[1].value, readers[2].value]
        }
        #expect(ends == ["CancellationError", "noMajority", "stopped"])
    }

    @Test("an unreadable state throws, has its stored form, and does not end the feed", .proves("feed-1"))
    func unreadable() throws {
        let world = try DurableWorld(servers: 1)
        try world.ask("a", .append(7))
        try world.ask("b", .pad(bytes: 1))
        let cluster = try world.cluster(NodeID(1))
        try world.simulation.run {
            var reader = cluster.changes(of: WordJournal.self).makeAsyncIterator()
            let changes = try #require(try await reader.next()).changes
            #expect(await reason { try changes[0].state } == .incompatible)
            #expect(changes[0].storedJSON?.contains("[7]") == true)
            #expect(try changes[1].state?.padding == [0])
        }
    }

    @Test("a dropped deletion refuses older positions, but not a later first load", .proves("feed-3"))
    func droppedDeletion() throws {
        let world = try DurableWorld(servers: 1) {
            $0.durable.feedLimits.pageChanges = 1
            $0.durable.feedLimits.deletionBytes = 200
        }
        for key in ["a", "b", "c", "d"] { try world.ask(key, .append(1)) }
        let old = try world.pages().end
        for key in ["c", "d"] { try world.ask(key, .delete) }
        let middle = try world.pages()[0].end
        #expect(try world.pages(after: middle).texts == ["b [1]"])
        try world.ask("a", .delete)
        #expect(try world.pages(after: middle).texts == ["b [1]", "a deleted"])
        #expect(throws: ClusterError.expiredPosition) { try world.pages(after: old) }
    }

    @Test("a position that is ahead of the cluster is refused, also within a round", .proves("feed-2"))
    func futurePositions() throws {
        let world = try DurableWorld(servers: 1)
        try world.ask("a", .append(1))
        let (current, origin) = try ChangePosition.read(#require(try world.pages().end))
        let next = try Timed(time: current.since + 1, value: ClusterName("a"))
        for position in [ChangePosition(since: next.time), current.advanced(to: next)] {
            #expect(throws: ClusterError.foreignPosition) { try world.pages(after: position.text(origin: origin)) }
        }
    }

    @Test("a reader of an unknown kind begins no feed")
    func unknownKind() throws {
        let world = try DurableWorld(servers: 1)
        try world.ask("a", .append(1))
        try world.directory { directory in
            #expect(await reason { try await directory.changes(of: "typo").first { _ in true } } == .notFound)
            #expect(try await !directory.isFollowed(Journal.kind))
            _ = try await directory.changes(of: Journal.kind).first { _ in true }
            #expect(try await directory.isFollowed(Journal.kind))
        }
    }

    @Test("the first reader of a kind needs only a majority", .proves("feed-1"))
    func absentMember() throws {
        let world = try DurableWorld()
        try world.ask("a", .append(1))
        world.servers.kill(NodeID(3))
        try world.settle()
        let cluster = try world.cluster(NodeID(1))
        let page = try world.simulation.run { try await cluster.changes(of: Journal.self).first { _ in true } }
        #expect(page?.changes.map(\.key) == ["a"])
    }

    @Test("a position of another kind, cluster, restore or recovery is refused", .proves("feed-2"))
    func foreignPositions() async throws {
        let temporary = try TemporaryDirectory.created()
        let root = temporary.path
        let patience = Duration.seconds(120)
        var position: String?
        for name in ["first", "first", "other", "restored", "recovered"] {
            var options = ActorClusterOptions(directory: "\(root)/\(name)")
            if name == "restored" { options.restoreFrom = root + "/backup" }
            if name == "recovered" {
                let survivor = ActorClusterOptions(directory: root + "/first").storage
                try options.storage.recover(from: survivor, cluster: name, id: options.id)
            }
            let system = ActorSystem("feed", workers: 2, failureOutput: .none)
            let cluster = try await ActorCluster(options, in: system)
            let refusal = await reason { try await cluster.pages(after: position) }
            #expect(refusal == (name == "first" ? nil : .positionLost), "\(name)")
            let own = try await cluster.pages(after: nil).end
            #expect(await reason { try await cluster.pages(after: position) } == refusal, "\(name)")
            #expect(await reason { try await cluster.pages(after: own) } == nil, "\(name)")
            if position == nil {
                position = own
                try await cluster.saveBackup(to: root + "/backup", timeout: patience)
                let other = cluster.durableActors.changes(of: "other", after: own, timeout: patience)
                #expect(await reason { try await other.first { _ in true } } == .positionLost)
                #expect(await reason { try await cluster.pages(after: "17") } == .invalid)
            }
            await system.shutdown()
        }
    }

    @Test("a position from after a copy stays refused once the copy is put back", .proves("feed-7"))
    func copiedDirectory() async throws {
        let temporary = try TemporaryDirectory.created()
        let root = temporary.path
        let timeout = Duration.seconds(120)
        var positions: [String?] = []
        for (start, name) in ["data", "data", "copy", "copy"].enumerated() {
            let system = ActorSystem("feed", workers: 2, failureOutput: .none)
            let cluster = try await ActorCluster(directory: "\(root)/\(name)", in: system)
            _ = try await cluster.host(Journal.self).ask("a", timeout: timeout) {
                .init(steps: [.append(1)], reply: $0)
            }
            positions.append(try await cluster.pages(after: nil).end)
            for (index, position) in positions.enumerated() {
                let refusal = await reason { try await cluster.pages(after: position) }
                #expect(refusal == (index == 1 && name == "copy" ? .positionLost : nil))
            }
            // A backup begins with a snapshot, which the next start loads.
            try await cluster.saveBackup(to: "\(root)/backup-\(start)", timeout: timeout)
            await system.shutdown()
            if start == 0 { try FileManager.default.copyItem(atPath: root + "/data", toPath: root + "/copy") }
        }
    }

    @Test("records of deletions give way to the state, without a warning", .proves("feed-8"), arguments: [false, true])
    func deletionsAndMemory(isImport: Bool) throws {
        let counted = SharedValue(0)
        let world = try DurableWorld(servers: 1) { options in
            options.memoryLimitBytes = 64 << 20
            options.durable.feedLimits.deletionBytes = 64 << 10
            options.durable.changeHooks { $0.countedBytes = { $0 + counted.value } }
        }
        let cluster = try world.cluster(NodeID(1))
        let position = try world.pages().end
        counted.value = (24 << 20) - 10_000
        for key in (0..<50).map({ String(repeating: "k", count: 250) + "\($0)" }) {
            for step in [Journal.Step.append(1), .delete] { try world.ask(key, step) }
        }
        try world.simulation.advance(by: .seconds(6))
        #expect(try cluster.status.sizes.warnings.isEmpty && world.pages(after: position).texts.count == 50)
        counted.value = (32 << 20) - 10_000
        try world.ask("a", .append(1))
        if isImport {
            let lines = [#"{"key":"b","state":{"entries":[1]}}"#]
            _ = try world.simulation.run {
                try await cluster.durableRepairs.importStates(lines, of: Journal.kind, requestID: "1")
            }
        } else {
            try world.ask("b", .append(1))
            try world.simulation.advance(by: .seconds(1))
        }
        #expect(cluster.replica.view.sizes.deletionBytes <= 2048)
    }
}
