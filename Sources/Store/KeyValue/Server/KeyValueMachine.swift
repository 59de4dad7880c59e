package import ConclaveRaft
import Dispatch
import Synchronization

/// Memory that another thread frees.
///
/// A dispatched block must not capture the tables directly. If the block finished before `async` returned, the calling
/// thread would hold the last reference and free them.
private final class Garbage: Sendable {
    private let tables: Mutex<[Keyspace]>

    init(_ tables: [Keyspace]) { self.tables = Mutex(tables) }

    func free() {
        var freed: [Keyspace] = []
        tables.withLock { swap(&$0, &freed) }
    }
}

/// Replicates a `KeyValueStore`. A command is a `WriteBatch`, a query is a list of reads.
package struct KeyValueMachine: StateMachine, CommandStamper, BaselineVersioned {
    private var store = KeyValueStore()
    private let sharedState: SharedStoreState

    /// - Parameter sharedState: updated after each batch.
    package init(sharedState: SharedStoreState = SharedStoreState()) { self.sharedState = sharedState }

    package mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> [RESPReply] {
        if store.listener == nil { store.listener = sharedState.listener }
        defer { if Self.selectsKeyEvents(command) { sharedState.select(store.keyEvents) } }
        if let selection = KeyEventSelection.announced(by: command) { sharedState.announce(selection) }
        if let probe = sharedState.probe { return try probe.apply(command, to: &store, wantsReplies: wantsResponse) }
        let ahead = wantsResponse ? sharedState.aheadMilliseconds : 0
        return try store.apply(batch: command, wantsReplies: wantsResponse, ahead: ahead)
    }

    private static func selectsKeyEvents(_ command: ArraySlice<UInt8>) -> Bool {
        WriteBatch.firstCode(of: command) == .selectKeyEvents
    }

    package func stamp(_ command: UnsafeMutableRawBufferPointer, memoryLimit: MemoryLimit?) {
        BatchStamp(time: sharedState.clock.now, memoryLimitBytes: memoryLimit?.stateBytes).write(into: command)
        if TimeRepair.isBatch(command) { TimeRepair.stamp(command, timeOfDay: sharedState.clock.agreed.now / 1000) }
    }

    package var clock: AgreedClock? { sharedState.clock.agreed }

    /// Raise this for each new kind of write, and return it from `requiredVersion`. A new format of snapshots may be
    /// written only after such a write.
    package static var machineVersion: Int { KeyEventSelection.version }

    package static var baselineVersion: Int { KeyEventSelection.version }

    package static func requiredVersion(of command: ArraySlice<UInt8>) -> Int {
        if selectsKeyEvents(command) { return KeyEventSelection.version }
        return TimeRepair.isBatch(command) ? TimeRepair.version : 0
    }

    package mutating func batchEnded() {
        sharedState.publish(store)
        store.expiredCount = 0
        guard store.hasDeletedTables else { return }
        let garbage = Garbage(store.takeDeletedTables())
        Self.release.async { garbage.free() }
    }

    /// Frees deleted pairs on another thread, because millions of them take seconds.
    private static let release = DispatchQueue(label: "conclave.release")

    package static func encode(_ response: [RESPReply]) -> [UInt8] {
        var writer = RESPWriter(version: .three)
        for reply in response {
            // An MGET that repeats a large value would take gigabytes, and would not fit in a message.
            let isTooLarge = reply.memoryBytes > 4 * KeyValueStore.valueSizeBytesLimit
            writer.write(isTooLarge ? RaftError.notDone(.answerTooLarge).reply : reply)
        }
        return writer.take()
    }

    package static func decode(response: [UInt8]) throws -> [RESPReply] {
        var parser = RESPReplyParser()
        parser.append(response)
        var replies: [RESPReply] = []
        while let reply = try parser.next() { replies.append(reply) }
        return replies
    }

    package static func encode(query: [KeyValueRead]) -> [UInt8]? { WriteBatch(query.map { .read($0) }).bytes }

    package static func decode(query: [UInt8]) throws -> [KeyValueRead] {
        try WriteBatchReader.all(query[...]).map { step in
            guard case .read(let read) = step else { throw ReplyError(message: "not a query") }
            return read
        }
    }

    package func prepareSnapshot() -> Self { self }

    package func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try store.writeSnapshot(write)
    }

    package mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var reader = StoreSnapshotReader()
        try read { try reader.take($0) }
        store = try reader.finish()
        sharedState.probe?.restored(store)
        sharedState.listener?.eventsWereSkipped()
        // An unchanged selection must not replace one that waits for its admission.
        if store.keyEvents != sharedState.keyEvents { sharedState.select(store.keyEvents) }
        sharedState.publish(store)
    }

    package static func canApply(_ command: ArraySlice<UInt8>) -> Bool {
        do {
            var reader = try WriteBatchReader(command)
            while try reader.skip() {}
            return true
        } catch {
            return false
        }
    }

    /// Whether no write of the batch adds data.
    package static func freesSpace(_ command: [UInt8]) -> Bool {
        do {
            var reader = try WriteBatchReader(command[...])
            while let write = try reader.next() {
                if !write.freesSpace { return false }
            }
            return true
        } catch {
            return false
        }
    }

    /// A simulation leaves out the tables. Their size depends on the process's hashes, and would move its snapshots.
    package var memoryBytes: Int { sharedState.probe == nil ? store.memoryBytes : store.dataBytes }

    package var contentHash: UInt64? { store.contentHash }

    /// Answers reads in order up to `answerBytes`. The caller sends these, then asks for the rest.
    ///
    /// Stops before a read of a key that is overdue by this server's clock. Only the log may decide that a key has
    /// expired: otherwise a leader with a slower clock could bring it back. So if there is no answer, the caller must
    /// propose the first read.
    package func answer(_ query: [KeyValueRead]) -> [RESPReply] {
        var answers: [RESPReply] = []
        answers.reserveCapacity(query.count)
        var sizeBytes = 0
        let now = store.pairs.deadlines.count == 0 ? nil : sharedState.clock.now
        let ahead = now == nil ? 0 : sharedState.aheadMilliseconds
        store.prefetch(for: query)
        for read in query {
            if let now, store.dependsOnExpiry(read, now: now) { break }
            let answer = store.answer(read, now: now ?? 0, ahead: ahead)
            let memoryBytes = answer.memoryBytes
            let isTooLong = memoryBytes > ClientLimits.replyBytes && !answer.holds(atMost: ClientLimits.replyBytes)
            answers.append(isTooLong ? .failure(.tooLongReply) : answer)
            sizeBytes += memoryBytes + store.effortBytes(of: read)
            if sizeBytes >= Self.answerBytes { break }
        }
        return sharedState.probe?.willAnswer(query, with: answers) ?? answers
    }

    private static let answerBytes = 1 << 20
}

extension KeyValueMachine: CopyCounting {
    package var limitIncludesProgram: Bool { true }

    package mutating func copyTaken() { store.copyTaken() }

    /// The store's count takes no memory, so it continues.
    package func copiesFreed() {}

    package var replacedBytes: Int { store.sharing.replacedBytes }

    /// `apply` reports an invalid batch.
    package func allocatedBytes(by command: ArraySlice<UInt8>) -> Int {
        (try? BatchAllocation(of: command, in: store))?.bytes ?? 0
    }
}
