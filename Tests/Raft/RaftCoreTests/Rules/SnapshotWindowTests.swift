import ConclaveTestSupport
import RaftScenario
import Testing

@testable import RaftCore

@Suite(.admitted(.computing)) struct SnapshotWindowTests {
    private static let chunkBytes = 4

    /// `n1` leads and has begun to send a snapshot to `n3`. The test carries the chunks and stores them.
    private struct Transfer {
        var leader: RaftCore
        var follower = RaftCore(id: n3, voters: [n1, n2, n3], seed: 3)
        let content: [UInt8]
        var file: [UInt8] = []
        var isInstalled = false

        init(chunks: Int, window: Int = 8, kept: ClosedRange<Int> = RaftLimits().keptLogBytes) {
            let limits = RaftLimits(
                inflightBytes: window * chunkBytes,
                snapshotChunkBytes: chunkBytes,
                keptLogBytes: kept
            )
            content = (0..<chunks * chunkBytes).map { UInt8(truncatingIfNeeded: $0 / 3) }
            leader = RaftCore.lone(term: 1, log: [1, 1, 1], limits: limits)
            leader.win()
            compact()
            leader.hear(rejected(3, hint: .start), from: n3)
        }

        /// Commits these commands with `n2`, and takes a snapshot. Returns the warnings.
        @discardableResult
        mutating func compact(commands: Int = 0, kept: ClosedRange<Int>? = nil) -> [RaftEvent] {
            for _ in 0..<commands { _ = leader.propose([]) }
            leader.sync()
            leader.hear(accepted(leader.lastIndex.rawValue), from: n2)
            leader.sync()
            leader.snapshotTaken(leader.snapshotMetadata(at: leader.lastIndex), keeping: .none, keptBytes: kept)
            return leader.sync().events
        }

        /// The chunks that are due.
        mutating func send() -> [RaftMessage] {
            leader.sync().chunksToSend.compactMap { request in
                let bytes = Array(content.dropFirst(Int(request.offset)).prefix(request.sizeBytes))
                return request.message(bytes: bytes, isLast: Int(request.offset) + bytes.count >= content.count)
            }
        }

        /// Delivers chunks in one batch, stores them, and returns the answers.
        mutating func receive(_ chunks: [RaftMessage]) -> [RaftMessage] {
            for chunk in chunks { follower.step(chunk) }
            var answers: [RaftMessage] = []
            while follower.hasOutput {
                let output = follower.sync()
                answers += output.messages + output.messagesAfterPersist
                if output.snapshotToInstall != nil { isInstalled = true }
                for received in output.chunksToStore {
                    if received.chunk.offset == 0 { file = [] }
                    #expect(received.chunk.offset == UInt64(file.count))
                    file += received.chunk.bytes
                    follower.chunkStored(received)
                }
            }
            return answers
        }

        /// Returns the number of chunks that were sent.
        @discardableResult
        mutating func roundTrip(through network: ([RaftMessage]) -> [RaftMessage] = { $0 }) -> Int {
            let chunks = send()
            for answer in network(receive(network(chunks))) { leader.step(answer) }
            return chunks.count
        }

        mutating func pass(ticks: Int, hearing peers: [NodeID] = [n2, n3]) {
            for _ in 0..<ticks {
                leader.tick()
                for peer in peers { leader.hear(accepted(0), from: peer) }
            }
        }
    }

    @Test("P42: the window of chunks doubles with each round trip, up to its limit")
    func growth() {
        var transfer = Transfer(chunks: 34)
        #expect((0..<8).map { _ in transfer.roundTrip() } == [1, 2, 4, 8, 8, 8, 3, 0])
        #expect(transfer.isInstalled && transfer.file == transfer.content)
    }

    @Test("P42: at most two chunks wait on a link that takes long for each")
    func thinLink() {
        var transfer = Transfer(chunks: 20)
        var waiting = transfer.send()
        while !waiting.isEmpty {
            for _ in 0...transfer.leader.timing.electionTicks.upperBound {
                transfer.leader.bytesDelivered(to: n3)
                transfer.pass(ticks: 1)
            }
            for answer in transfer.receive([waiting.removeFirst()]) { transfer.leader.step(answer) }
            waiting += transfer.send()
            #expect(waiting.count <= 2)
        }
        #expect(transfer.isInstalled)
    }

    @Test("P42: repeated and reordered chunks are not sent again")
    func disorder() {
        var transfer = Transfer(chunks: 34)
        var sent = 0
        for _ in 0..<7 {
            let chunks = transfer.send()
            sent += chunks.count
            for answer in transfer.receive(chunks.reversed() + chunks) { transfer.leader.step(answer) }
        }
        #expect(sent == 34 && transfer.isInstalled && transfer.file == transfer.content)
    }

    @Test("P42: after a loss, the leader repeats only the missing chunk")
    func loss() {
        var transfer = Transfer(chunks: 34)
        for _ in 0..<3 { transfer.roundTrip() }
        for answer in transfer.receive(Array(transfer.send().dropFirst())) { transfer.leader.step(answer) }
        #expect(transfer.roundTrip() == 0)
        transfer.pass(ticks: transfer.leader.timing.electionTicks.lowerBound)
        #expect(transfer.roundTrip() == 1)
        #expect(transfer.leader.peerStatus[1].snapshotOffset == UInt64(15 * Self.chunkBytes))
    }

    @Test("P42: a snapshot arrives whole despite losses, copies, late messages and restarts")
    func faults() {
        for seed in 1...UInt64(60) {
            var random = TestRandom(seed: seed)
            var transfer = Transfer(chunks: 40)
            var history: [RaftMessage] = []
            for round in 0..<2_000 where !transfer.isInstalled {
                transfer.roundTrip { messages in
                    history += messages
                    let late = history.isEmpty ? [] : [history[Int(random.next() % UInt64(history.count))]]
                    let arriving = (messages + late).filter { _ in random.next() % 6 > 0 }
                    return arriving.map { (message: $0, rank: random.next()) }.sorted { $0.rank < $1.rank }.map(
                        \.message
                    )
                }
                if round == 6 { transfer.follower = RaftCore(id: n3, voters: [n1, n2, n3], seed: seed) }
                transfer.pass(ticks: 5)
            }
            #expect(transfer.isInstalled && transfer.file == transfer.content, "seed \(seed)")
        }
    }

    @Test("P42: a follower holds a limited number of chunks and bytes", arguments: [1, 1 << 20])
    func followerMemory(chunkBytes: Int) {
        let metadata = SnapshotMetadata(last: position(9, 1), configuration: Configuration(voters: [n1, n2, n3]))
        for order in [Array(0..<200), Array((0..<200).reversed())] {
            var core = RaftCore.lone(term: 1)
            let bytes = [UInt8](repeating: 0, count: chunkBytes)
            for number in order {
                let offset = UInt64(number * chunkBytes)
                let chunk = SnapshotChunk(
                    snapshot: metadata,
                    offset: offset,
                    bytes: bytes,
                    isLast: false,
                    session: .zero
                )
                core.hear(.installSnapshot(chunk), from: n2)
            }
            #expect((1...min(64, (8 << 20) / chunkBytes)).contains(core.sync().chunksToStore.count))
        }
    }

    @Test("P42: reports for the chunks after a refused one change nothing")
    func refusal() throws {
        var transfer = Transfer(chunks: 20)
        let first = transfer.send()
        for answer in transfer.receive(first) { transfer.leader.step(answer) }
        for chunk in transfer.send() { transfer.follower.step(chunk) }
        let storing = transfer.follower.sync().chunksToStore
        try #require(storing.count == 2)
        for received in storing { transfer.follower.chunkRefused(received) }
        let answers = transfer.receive([])
        #expect(answers.count == 1)
        for answer in answers { transfer.leader.step(answer) }
        #expect(transfer.roundTrip() == 0)
        transfer.pass(ticks: transfer.leader.timing.electionTicks.lowerBound)
        #expect((0..<5).map { _ in transfer.roundTrip() } == [1, 2, 4, 8, 5])
        #expect(transfer.isInstalled && transfer.file == transfer.content)
    }

    // MARK: The kept log

    private static let entryBytes = EntryLog.entryOverheadBytes

    @Test("P42: a snapshot may bring its own limit for the kept log")
    func keptLimitOfSnapshot() {
        var transfer = Transfer(chunks: 500, kept: Self.entryBytes...Self.entryBytes)
        for _ in 0..<12 { transfer.roundTrip() }
        #expect(transfer.compact(commands: 5, kept: (5 * Self.entryBytes)...(5 * Self.entryBytes)).isEmpty)
        #expect(transfer.leader.logStart.index == LogIndex(4))
    }

    @Test("P42: the kept log has a limit that grows with the transfer", arguments: [0, 1])
    func keptLimit(earnedEntries: Int) {
        var transfer = Transfer(chunks: 500, kept: (5 * Self.entryBytes)...((5 + earnedEntries) * Self.entryBytes))
        for _ in 0..<12 { transfer.roundTrip() }
        #expect(transfer.compact(commands: 5 + earnedEntries).isEmpty)
        #expect(transfer.leader.logStart.index == LogIndex(4) && transfer.leader.logMemoryBytes == 0)
        #expect(transfer.compact(commands: 1).count == 1)
        #expect(transfer.leader.logStart.index == transfer.leader.lastIndex)
        #expect(transfer.compact(commands: 1).isEmpty)
    }

    @Test("P42: a peer that stores nothing gets only the lower limit of the kept log")
    func stuck() {
        var transfer = Transfer(chunks: 500, kept: (5 * Self.entryBytes)...(50 * Self.entryBytes))
        transfer.compact(commands: 6)
        #expect(transfer.leader.logStart.index == transfer.leader.lastIndex)
    }

    @Test("P42: the kept log outlasts a short silence of the peer, but not its death")
    func silence() {
        var transfer = Transfer(chunks: 500)
        let timeout = transfer.leader.timing.electionTicks.lowerBound
        transfer.roundTrip()
        transfer.pass(ticks: 19 * timeout, hearing: [n2])
        transfer.compact(commands: 5)
        #expect(transfer.leader.logStart.index == LogIndex(4) && transfer.leader.snapshotsUnderWay.count == 1)
        transfer.pass(ticks: timeout, hearing: [n2])
        #expect(transfer.leader.logStart.index == LogIndex(9) && transfer.leader.snapshotsUnderWay.isEmpty)
    }

    @Test("P42: the kept log is removed when the peer has it")
    func release() {
        var transfer = Transfer(chunks: 3)
        transfer.roundTrip()
        transfer.roundTrip { _ in [] }
        transfer.compact(commands: 5)
        transfer.leader.hear(accepted(4), from: n3)
        transfer.pass(ticks: 1)
        #expect(transfer.leader.logStart.index == LogIndex(4))
        transfer.leader.hear(accepted(9), from: n3)
        transfer.pass(ticks: 1)
        #expect(transfer.leader.logStart.index == LogIndex(9))
    }

    // MARK: Progress

    @Test("a follower's goal is its snapshot, or what its leader had committed a moment ago")
    func goal() {
        var transfer = Transfer(chunks: 20)
        transfer.roundTrip()
        #expect(transfer.follower.catchUpGoal == LogIndex(4) && transfer.follower.receivedSnapshotBytes == 4)

        var core = RaftCore.lone(term: 1)
        var goals: [UInt64] = []
        for commit in [10, 20, 30, 40, 50] as [UInt64] {
            core.hear(append(after: .start, commit: commit), from: n2)
            goals.append(core.catchUpGoal.rawValue)
            core.timePassed(ticks: UInt64(core.timing.electionTicks.upperBound / 2))
        }
        #expect(goals == [10, 10, 10, 10, 30])
    }
}
