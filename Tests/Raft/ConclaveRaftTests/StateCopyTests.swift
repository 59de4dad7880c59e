import Conclave
import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft

/// Reports 480 MiB. Each command copies 80 MiB of them.
private struct LargeMachine: StateMachine {
    let onCopy: @Sendable (Int) -> Void
    var count = 0
    var memoryBytes: Int { 480 << 20 }

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Int {
        onCopy(80 << 20)
        count += 1
        return count
    }

    func answer(_ query: Int) -> Int { count }
    static func encode(_ response: Int) -> [UInt8] { [] }
    static func decode(response: [UInt8]) -> Int { 0 }
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) {}
    func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) {}
}

/// Keeps the copies that it gets, until any export is closed.
private struct SlowKeeper: Behavior {
    var messages: [SnapshotMessage] = []

    mutating func receive(_ message: consuming SnapshotMessage, _ context: borrowing Context<SnapshotMessage>) {
        switch consume message {
        case .closeExport: messages = []
        case let other: messages.append(other)
        }
    }
}

@Suite("The memory of copies of the state", .admitted(.realTime), .timeLimit(.minutes(1)))
struct StateCopyTests {
    /// The state and its copies may take 680 MiB.
    private let limit = MemoryLimit(totalBytes: 1 << 30)

    @Test("copies count what was replaced since the oldest one, up to their sizes")
    func budget() {
        var budget = CopyBudget(limit)
        func allows(_ allocated: Int, replaced: Int) -> Bool {
            budget.allows(allocating: allocated << 20, stateBytes: 500 << 20, .replaced(bytes: replaced << 20))
        }
        let small = budget.add(stateBytes: 100 << 20, .replaced(bytes: 0))
        #expect(!budget.canBeExceeded && allows(80, replaced: 900))
        let large = budget.add(stateBytes: 500 << 20, .replaced(bytes: 50 << 20))
        #expect(budget.canBeExceeded && allows(4, replaced: 176) && !allows(5, replaced: 176))
        budget.remove(small)
        #expect(allows(30, replaced: 200) && !allows(31, replaced: 200))
        budget.remove(large)
        #expect(allows(900, replaced: 900))
    }

    @Test("commands wait for a copy once the process has grown by its share", arguments: [false, true], [false, true])
    func commandsWait(isHash: Bool, hasLeases: Bool) async throws {
        let system = ActorSystem("applier", workers: 2)
        let resident = Mutex(5 << 30)
        let machine = LargeMachine { bytes in resident.withLock { $0 += bytes } }
        let copies = StateCopies(limit) { resident.withLock { $0 } }
        let members = Configuration(voters: [NodeID(1)])
        let keeper = try system.spawn { SlowKeeper() }
        let applier = try system.spawn {
            Applier(
                AppliedState(machine: machine, configuration: members),
                fresh: machine,
                files: SnapshotFiles(disk: MemoryDisk(), cluster: ClusterID(name: "copies")),
                snapshots: keeper,
                status: StatusBoard(RaftStatus(id: NodeID(1), configuration: members)),
                copies: copies,
                pauseLimit: hasLeases ? Duration.milliseconds(1) : nil
            )
        }
        func count(at index: UInt64) async throws -> Int {
            try await withCheckedThrowingContinuation { continuation in
                let query = QueryCompletion<LargeMachine>(0) { continuation.resume(with: $0) }
                applier.send(.read([query], at: LogIndex(index), deadline: .max))
            }
        }
        applier.send(isHash ? .hashState(StateHashCompletion { _ in }) : .copyState(.file(EntryCompletion { _ in })))
        let payload = ProposalHeader(id: ProposalID(process: 1, sequence: 1), purpose: .command).payload([0])
        for indexes: ClosedRange<UInt64> in [1...5, 6...7] {
            let entries = indexes.map { LogEntry(term: Term(1), index: LogIndex($0), kind: .command, payload: payload) }
            applier.send(.apply(entries, completions: entries.map { _ in nil }, reportsTo: nil))
        }
        if !hasLeases {
            #expect(try await count(at: 1) == 3)
            keeper.send(.closeExport(0))
        }
        #expect(try await count(at: 7) == 7)
        await system.shutdown()
    }

    @Test("a leader's snapshot waits until a large copy is freed")
    func restoreWaits() {
        let copies = StateCopies(limit) { 0 }
        let resumptions = Mutex(0)
        var machine = LargeMachine { _ in }
        let isDelayed = withExtendedLifetime(copies.track(machine, of: &machine)) {
            copies.delaysRestore { resumptions.withLock { $0 += 1 } }
        }
        let count = resumptions.withLock { $0 }
        #expect(isDelayed && count == 1 && !copies.delaysRestore {})
    }
}
