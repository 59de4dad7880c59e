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
    func prepareSnapshot() -> Self { self }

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

/// The state and its copies may take 680 MiB. The reserve is the resident memory from 864 to 992 MiB.
private let limit = MemoryLimit(totalBytes: 1 << 30)

/// An applier whose third command after a copy exceeds the share.
private struct CopyingApplier {
    let system = ActorSystem("applier", workers: 2)
    let keeper: ActorRef<SnapshotMessage>
    let applier: ActorRef<ApplierMessage>

    init(reserveWait: Duration = .seconds(3600), residentBytes: @escaping @Sendable () -> Int?) throws {
        let machine = LargeMachine()
        let copies = StateCopies(of: machine, limit: limit, reserveWait: reserveWait, residentBytes: residentBytes)
        let members = Configuration(voters: [NodeID(1)])
        let keeper = try system.spawn { SlowKeeper() }
        self.keeper = keeper
        applier = try system.spawn {
            Applier(
                AppliedState(machine: machine, configuration: members),
                fresh: machine,
                files: SnapshotFiles(disk: MemoryDisk(), cluster: ClusterID(name: "copies")),
                snapshots: keeper,
                status: StatusCache(RaftStatus(id: NodeID(1), configuration: members)),
                copies: copies
            )
        }
    }

    func takeCopy(isHash: Bool = true) {
        applier.send(isHash ? .hashState(StateHashCompletion { _ in }) : .copyState(.file(EntryCompletion { _ in })))
    }

    func freeCopies() { keeper.send(.closeExport(0)) }

    func apply(_ indexes: ClosedRange<UInt64>) {
        let payload = ProposalHeader(id: ProposalID(process: 1, sequence: 1), purpose: .command).payload([0])
        let entries = indexes.map { LogEntry(term: Term(1), index: LogIndex($0), kind: .command, payload: payload) }
        applier.send(.apply(entries, completions: entries.map { _ in nil }, reportsTo: nil))
    }

    func read(_ query: Int = 0, at index: UInt64, renewsLease: Bool = false) async throws -> Int {
        try await withCheckedThrowingContinuation { continuation in
            let end: @Sendable (Result<Int, RaftError>) -> Void = { continuation.resume(with: $0) }
            let query: QueryCompletion<LargeMachine> =
                renewsLease ? QueryCompletion(renewingLease: query, end) : QueryCompletion(query, end)
            applier.send(.read([query], at: LogIndex(index), deadline: .max))
        }
    }
}

@Suite("The memory of copies of the state", .admitted(.realTime), .timeLimit(.minutes(1)))
struct StateCopyTests {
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

    @Test("beyond the share, a command waits once for the reserve, and always at the limit")
    func reserve() {
        var budget = CopyBudget(limit, includesProgram: true)
        func waits() -> [CopyBudget.Wait?] {
            [853, 854, 982, 983].map { budget.waitBeyondShare(allocating: 10 << 20, residentBytes: $0 << 20) }
        }
        for _ in 0..<2 {
            let first = budget.add(stateBytes: 500 << 20, replacedBytes: 0)
            // The timer of an earlier copy.
            budget.reserveWaitEnded()
            #expect(!budget.hasExceededShare)
            #expect(waits() == [nil, .bounded, .bounded, .untilFreed])
            budget.reserveWaitEnded()
            let second = budget.add(stateBytes: 500 << 20, replacedBytes: 0)
            budget.remove(first)
            #expect(budget.hasExceededShare)
            #expect(waits() == [nil, nil, nil, .untilFreed])
            budget.remove(second)
        }
        #expect(CopyBudget.reserveWait(requestTimeout: .seconds(4)) == .milliseconds(800))
        #expect(CopyBudget.reserveWait(requestTimeout: .seconds(60)) == .seconds(1))
    }

    @Test(
        "commands wait for a copy, unless the renewal of a lease needs them",
        arguments: [false, true],
        [nil, 900, 1000] as [Int?]
    )
    func commandsWait(isHash: Bool, residentMiB: Int?) async throws {
        let server = try CopyingApplier { residentMiB.map { $0 << 20 } }
        server.takeCopy(isHash: isHash)
        server.apply(1...5)
        server.apply(6...7)
        #expect(try await server.read(at: 1) == 2)
        #expect(try await server.read(at: 6, renewsLease: true) == 6)
        server.freeCopies()
        #expect(try await server.read(at: 7) == 7)
        // The last command was no longer counted.
        #expect(try await server.read(1, at: 7) == 6 * 80)
        await server.system.shutdown()
    }

    @Test("commands within the limit are applied although a copy is never written")
    func slowDisk() async throws {
        let server = try CopyingApplier(reserveWait: .milliseconds(1)) { 900 << 20 }
        server.takeCopy()
        server.apply(1...5)
        #expect(try await server.read(at: 5) == 5)
        await server.system.shutdown()
    }

    @Test("the timer ends a wait for the reserve, but no wait at the limit")
    func timer() async throws {
        let residentMiB = Mutex(700)
        let server = try CopyingApplier { residentMiB.withLock { $0 << 20 } }
        server.takeCopy()
        for (resident, last, before, after): (Int, UInt64, Int, Int) in [
            (700, 3, 3, 3), (900, 6, 3, 6), (1000, 9, 6, 6),
        ] {
            residentMiB.withLock { $0 = resident }
            server.apply(last - 2...last)
            #expect(try await server.read(at: 1) == before)
            server.applier.send(.reserveWaitEnded)
            #expect(try await server.read(at: 1) == after)
        }
        server.freeCopies()
        server.applier.send(.reserveWaitEnded)
        #expect(try await server.read(at: 9) == 9)
        await server.system.shutdown()
    }

    @Test("a leader's snapshot waits until a large copy is freed")
    func restoreWaits() throws {
        let measured = StateCopies(of: LargeMachine(), limit: limit, reserveWait: .zero) { 500 << 20 }
        let copies = try #require(measured)
        let resumptions = Mutex(0)
        var machine = LargeMachine()
        let wait = withExtendedLifetime(copies.track(machine, of: &machine)) {
            copies.waitBeforeRestore { resumptions.withLock { $0 += 1 } }
        }
        let count = resumptions.withLock { $0 }
        let laterWait = copies.waitBeforeRestore {}
        #expect(wait == .untilFreed && count == 1 && laterWait == nil)
    }
}
