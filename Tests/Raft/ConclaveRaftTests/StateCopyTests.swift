import Conclave
import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft

/// Reports 480 MiB. Each command copies 80 MiB of them.
private struct LargeMachine: StateMachine, CopyCounting {
    var count = 0
    var isShared = false
    var replacedBytes = 0
    var memoryBytes: Int { 480 << 20 }
    var limitIncludesProgram: Bool { true }

    mutating func copyTaken() { isShared = true }
    mutating func copiesFreed() { isShared = false }
    func allocatedBytes(by command: ArraySlice<UInt8>) -> Int { 80 << 20 }

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Int {
        if isShared { replacedBytes += 80 << 20 }
        count += 1
        return count
    }

    func answer(_ query: Int) -> Int { query == 0 ? count : replacedBytes >> 20 }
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
        var budget = CopyBudget(limit, includesProgram: true)
        func allows(_ allocated: Int, replaced: Int) -> Bool {
            budget.allows(allocating: allocated << 20, stateBytes: 500 << 20, replacedBytes: replaced << 20)
        }
        let small = budget.add(stateBytes: 100 << 20, replacedBytes: 0)
        #expect(!budget.canBeExceeded && allows(80, replaced: 900))
        let large = budget.add(stateBytes: 500 << 20, replacedBytes: 50 << 20)
        #expect(budget.canBeExceeded && allows(4, replaced: 176) && !allows(5, replaced: 176))
        budget.remove(small)
        #expect(allows(30, replaced: 200) && !allows(31, replaced: 200))
        budget.remove(large)
        #expect(allows(900, replaced: 900))
    }

    @Test("commands wait for a copy, unless the renewal of a lease needs them", arguments: [false, true])
    func commandsWait(isHash: Bool) async throws {
        let system = ActorSystem("applier", workers: 2)
        let machine = LargeMachine()
        let copies = StateCopies(of: machine, limit: limit, isSimulated: true)
        let members = Configuration(voters: [NodeID(1)])
        let keeper = try system.spawn { SlowKeeper() }
        let applier = try system.spawn {
            Applier(
                AppliedState(machine: machine, configuration: members),
                fresh: machine,
                files: SnapshotFiles(disk: MemoryDisk(), cluster: ClusterID(name: "copies")),
                snapshots: keeper,
                status: StatusCache(RaftStatus(id: NodeID(1), configuration: members)),
                copies: copies
            )
        }
        func read(_ query: Int = 0, at index: UInt64, renewsLease: Bool = false) async throws -> Int {
            try await withCheckedThrowingContinuation { continuation in
                let end: @Sendable (Result<Int, RaftError>) -> Void = { continuation.resume(with: $0) }
                let query: QueryCompletion<LargeMachine> =
                    renewsLease ? QueryCompletion(renewingLease: query, end) : QueryCompletion(query, end)
                applier.send(.read([query], at: LogIndex(index), deadline: .max))
            }
        }
        applier.send(isHash ? .hashState(StateHashCompletion { _ in }) : .copyState(.file(EntryCompletion { _ in })))
        let payload = ProposalHeader(id: ProposalID(process: 1, sequence: 1), purpose: .command).payload([0])
        for indexes: ClosedRange<UInt64> in [1...5, 6...7] {
            let entries = indexes.map { LogEntry(term: Term(1), index: LogIndex($0), kind: .command, payload: payload) }
            applier.send(.apply(entries, completions: entries.map { _ in nil }, reportsTo: nil))
        }
        #expect(try await read(at: 1) == 2)
        #expect(try await read(at: 6, renewsLease: true) == 6)
        keeper.send(.closeExport(0))
        #expect(try await read(at: 7) == 7)
        // The last command was no longer counted.
        #expect(try await read(1, at: 7) == 6 * 80)
        await system.shutdown()
    }

    @Test("a leader's snapshot waits until a large copy is freed")
    func restoreWaits() throws {
        let copies = try #require(StateCopies(of: LargeMachine(), limit: limit, isSimulated: true))
        let resumptions = Mutex(0)
        var machine = LargeMachine()
        let isDelayed = withExtendedLifetime(copies.track(machine, of: &machine)) {
            copies.delaysRestore { resumptions.withLock { $0 += 1 } }
        }
        let count = resumptions.withLock { $0 }
        #expect(isDelayed && count == 1 && !copies.delaysRestore {})
    }
}
