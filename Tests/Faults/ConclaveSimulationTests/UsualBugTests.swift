import Conclave
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

private final class LetterSet: Sendable {
    let set: Mutex<Set<UInt8>>

    init(_ letters: Set<UInt8>) { set = Mutex(letters) }
}

private enum UsualBug: CaseIterable {
    case partialSnapshot, mergingRestore, unreadableResponse, lossyResponse, staleRead, earlyMark

    var symptom: String {
        switch self {
        case .partialSnapshot: "answers entry"
        case .mergingRestore: "replicated state"
        case .unreadableResponse: "cannot read"
        case .lossyResponse: "wrong ticket"
        case .staleRead: "stale read"
        case .earlyMark: "every letter is sent"
        }
    }
}

/// A command is a letter, followed by 1 to add it or by 0 to mark it as sent. The letters are behind a reference.
private struct Outbox: StateMachine {
    struct Unreadable: Error {}

    struct Response {
        var ticket: UInt8
        var letters: Set<UInt8>
        var bug: UsualBug?
    }

    let bug: UsualBug?
    var letters = LetterSet([])
    var ticket: UInt8 = 0

    var contentHash: UInt64? { letters.set.withLock { $0.reduce(0) { $0 | 1 << UInt64($1) } } }

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Response {
        let isNew = command.last == 1
        letters.set.withLock { $0 = isNew ? $0.union(command.prefix(1)) : $0.subtracting(command.prefix(1)) }
        if isNew { ticket += 1 }
        return answer(())
    }

    func answer(_ query: Void) -> Response { Response(ticket: ticket, letters: letters.set.withLock { $0 }, bug: bug) }

    func prepareSnapshot() -> Outbox {
        Outbox(bug: bug, letters: LetterSet(letters.set.withLock { $0 }), ticket: ticket)
    }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try ([bug == .partialSnapshot ? 0 : ticket] + letters.set.withLock { $0.sorted() }).withUnsafeBytes(write)
    }

    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes += $0 }
        ticket = bytes.removeFirst()
        letters.set.withLock { [bug, bytes] in $0 = bug == .mergingRestore ? $0.union(bytes) : Set(bytes) }
    }

    /// Each replica has another order.
    static func encode(_ response: Response) -> [UInt8] {
        guard response.bug != .unreadableResponse else { return [] }
        return [response.bug == .lossyResponse ? 0 : response.ticket] + response.letters.shuffled()
    }

    static func decode(response: [UInt8]) throws -> Response {
        guard let ticket = response.first else { throw Unreadable() }
        return Response(ticket: ticket, letters: Set(response.dropFirst()))
    }
}

private struct Sender: AsyncBehavior {
    let node: RaftNode<Outbox>
    let client: RaftClient<Outbox>
    let marksFirst: Bool
    let sent: LetterSet

    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async {
        defer { context.after(.milliseconds(500), send: 0) }
        guard node.status.role == .leader, let letters = try? await client.query(()).letters else { return }
        for letter in letters.sorted() {
            if marksFirst, (try? await client.submit([letter, 0], timeout: .seconds(60))) == nil { return }
            sent.set.withLock { _ = $0.insert(letter) }
            if !marksFirst { _ = try? await client.submit([letter, 0]) }
        }
    }
}

@Suite(.admitted(.computing)) struct UsualBugTests {
    private func run(_ bug: UsualBug?, seed: UInt64) throws {
        let simulation = Simulation(seed: seed)
        let sent = LetterSet([])
        let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in
            Outbox(bug: bug)
        } setUp: { node, system in
            let client = try RaftClient([node], in: system)
            try system.spawn { Sender(node: node, client: client, marksFirst: bug == .earlyMark, sent: sent) }.send(0)
        }
        cluster.injectFaults(for: .seconds(10))
        let accepted = try simulation.run {
            var accepted: Set<UInt8> = []
            for letter: UInt8 in 0..<20 {
                await simulation.sleep(for: .milliseconds(300))
                let id = cluster.nodes[Int(letter) % 3]
                guard let ticket = try? await cluster.submit([letter, 1], to: id).ticket else { continue }
                accepted.insert(letter)
                if ticket == 0 { simulation.fail("wrong ticket") }
                for node in cluster.nodes.compactMap(cluster.node) where node.status.role == .leader {
                    let seen =
                        try? await bug == .staleRead
                        ? node.readLocally(()).response : cluster.query((), at: node.status.id)
                    if seen?.ticket ?? ticket < ticket { simulation.fail("stale read") }
                }
            }
            return accepted
        }
        try simulation.eventually("every letter is sent", within: .seconds(10)) {
            sent.set.withLock { $0.isSuperset(of: accepted) }
        }
    }

    @Test("the default settings find each usual bug in 3 of 20 seeds", arguments: UsualBug.allCases)
    private func finds(bug: UsualBug) {
        var found = 0
        for seed: UInt64 in 0..<20 where found < 3 {
            do { try run(bug, seed: seed) } catch { if "\(error)".contains(bug.symptom) { found += 1 } }
        }
        #expect(found == 3)
    }

    @Test("a correct program passes, although its responses encode sets in any order")
    func passes() {
        for seed in testSeeds(count: testSize(quick: 5, full: 100)) {
            #expect(throws: Never.self, "seed \(seed)") { try run(nil, seed: seed) }
        }
    }
}
