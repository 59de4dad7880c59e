import ConclaveRaft
import Dispatch
import Synchronization

/// Memory that another thread frees.
///
/// A dispatched block must not capture the tables directly. If the block finished before `async` returned, the calling
/// thread would hold the last reference and free them.
private final class Garbage: Sendable {
    private let tables: Mutex<[[PairTable]]>

    init(_ tables: [[PairTable]]) { self.tables = Mutex(tables) }

    func free() {
        var freed: [[PairTable]] = []
        tables.withLock { swap(&$0, &freed) }
    }
}

/// Replicates a `KeyValueStore`. A command is a `WriteBatch`, a query is a list of reads.
package struct KeyValueMachine: StateMachine {
    private var store = KeyValueStore()
    private let board: StoreBoard

    /// - Parameter board: updated after each batch.
    package init(board: StoreBoard = StoreBoard()) { self.board = board }

    package mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> [RESPReply] {
        try store.apply(batch: command, wantsReplies: wantsResponse)
    }

    package mutating func batchEnded() {
        board.publish(store)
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

    /// Encodes the reads as Redis commands.
    package static func encode(query: [KeyValueRead]) -> [UInt8]? {
        var writer = RESPWriter()
        for read in query { writer.write(command: read.words.map { [UInt8]($0) }) }
        return writer.take()
    }

    package static func decode(query: [UInt8]) throws -> [KeyValueRead] {
        var parser = RESPParser()
        parser.append(query)
        var reads: [KeyValueRead] = []
        while let request = try parser.next() {
            guard case .read(let read) = try Command.parse(request) else { throw ReplyError(message: "not a query") }
            reads.append(read)
        }
        return reads
    }

    package func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try store.writeSnapshot(write)
    }

    package mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var reader = StoreSnapshotReader()
        try read { try reader.take($0) }
        store = try reader.finish()
        board.publish(store)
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

    /// Whether the batch contains only deletions.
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

    package var memoryBytes: Int { store.memoryBytes }

    package var contentHash: UInt64? { store.contentHash }

    /// Answers reads in order up to `answerBytes`, but at least one. The caller sends these, then asks for the rest.
    package func answer(_ query: [KeyValueRead]) -> [RESPReply] {
        var answers: [RESPReply] = []
        answers.reserveCapacity(query.count)
        var sizeBytes = 0
        for read in query {
            let answer = store.answer(read)
            let memoryBytes = answer.memoryBytes
            let isTooLong = memoryBytes > ClientLimits.replyBytes && !answer.holds(atMost: ClientLimits.replyBytes)
            answers.append(isTooLong ? .failure(.tooLongReply) : answer)
            sizeBytes += memoryBytes
            if sizeBytes >= Self.answerBytes { break }
        }
        return answers
    }

    private static let answerBytes = 1 << 20
}
