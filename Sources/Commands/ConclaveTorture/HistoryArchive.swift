import ConclaveKeyValue
import ConclaveLinearizability
import ConclaveProgram
import ConclaveSystem
import Synchronization

/// Judges each key as soon as its history is complete, and moves that history to a file.
final class HistoryArchive: Sendable {
    struct Entry {
        var expectation: any FinalExpectation
        /// Where the key's section is in the file.
        fileprivate var bytes: Range<Int>
    }

    let path: String
    private let descriptor: FileDescriptor
    private let state = Mutex(State())

    private struct State {
        var judgement = Judgement()
        var entries: [Entry] = []
        var sizeBytes = 0
        var failure: CommandFailure?
    }

    init(path: String) throws(CommandFailure) {
        descriptor = try attempt("create \(path)", FileDescriptor.open(path, [.readWrite, .createNew]))
        self.path = path
    }

    deinit { descriptor.close() }

    var judgement: Judgement { state.withLock { $0.judgement } }
    /// The linearizable keys.
    var entries: [Entry] { state.withLock { $0.entries } }
    /// Why the file is incomplete.
    var failure: CommandFailure? { state.withLock { $0.failure } }

    func add(_ key: any RecordedKey) { store(key.judge()) }

    /// Judges a key's final value. If the history does not explain it, both are added as a new section.
    /// - Returns: whether the history explains the value.
    func checkFinalValue(_ reply: RESPReply, of entry: Entry, at time: UInt64) throws -> Bool {
        let mismatch = try entry.expectation.mismatch(to: reply, at: time) {
            let bytes = try attempt("read \(path)", descriptor.read(entry.bytes))
            guard bytes.count == entry.bytes.count else { throw CommandFailure(cannot: "read \(path)", .ioError) }
            return String(decoding: bytes, as: UTF8.self)
        }
        if let mismatch { store(mismatch) }
        return mismatch == nil
    }

    private func store(_ key: JudgedKey) {
        let bytes = Array(key.text.utf8)
        // Writing under the lock keeps sections whole and their offsets known.
        state.withLock { state in
            state.judgement.add(key.judgement)
            guard state.failure == nil else { return }
            do throws(Errno) { try descriptor.writeAll(bytes) } catch {
                state.failure = CommandFailure(cannot: "write \(path)", error)
                // Half a section could look like a violation.
                try? descriptor.resize(to: state.sizeBytes)
                return
            }
            let range = state.sizeBytes..<state.sizeBytes + bytes.count
            state.sizeBytes = range.upperBound
            if let expectation = key.expectation { state.entries.append(Entry(expectation: expectation, bytes: range)) }
        }
    }
}
