import ConclaveKeyValue
import ConclaveLinearizability
import ConclaveProgram
import Foundation
import Synchronization

/// Judges each key as soon as its history is complete, and moves that history to a file.
final class HistoryArchive: Sendable {
    struct Entry {
        var expectation: any FinalExpectation
        /// Where the key's section is in the file.
        fileprivate var bytes: Range<Int>
    }

    let path: String
    private let descriptor: Int32
    private let state = Mutex(State())

    private struct State {
        var judgement = Judgement()
        var entries: [Entry] = []
        var sizeBytes = 0
        var failure: CommandFailure?
    }

    init(path: String) throws(CommandFailure) {
        let descriptor = openFile(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC)
        guard descriptor >= 0 else { throw ioFailure("cannot create \(path)", errno) }
        self.path = path
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    var judgement: Judgement { state.withLock { $0.judgement } }
    /// The linearizable keys.
    var entries: [Entry] { state.withLock { $0.entries } }
    /// Why the file is incomplete.
    var failure: CommandFailure? { state.withLock { $0.failure } }

    func add(_ key: any RecordedKey) { store(key.judge()) }

    /// Judges a key's final value. If the history does not explain it, both are added as a new section.
    /// - Returns: whether the history explains the value.
    func checkFinalValue(_ reply: RESPReply, of entry: Entry, at time: UInt64) throws -> Bool {
        let objection = try entry.expectation.objection(to: reply, at: time) {
            var bytes = [UInt8](repeating: 0, count: entry.bytes.count)
            guard pread(descriptor, &bytes, bytes.count, off_t(entry.bytes.lowerBound)) == bytes.count else {
                throw ioFailure("cannot read \(path)", errno)
            }
            return String(decoding: bytes, as: UTF8.self)
        }
        if let objection { store(objection) }
        return objection == nil
    }

    private func store(_ key: JudgedKey) {
        let bytes = Array(key.text.utf8)
        // Writing under the lock keeps sections whole and their offsets known.
        state.withLock { state in
            state.judgement.add(key.judgement)
            guard state.failure == nil else { return }
            guard writeFully(bytes, count: bytes.count, to: descriptor) else {
                state.failure = ioFailure("cannot write \(path)", errno)
                // Half a section could look like a violation.
                _ = ftruncate(descriptor, off_t(state.sizeBytes))
                return
            }
            let range = state.sizeBytes..<state.sizeBytes + bytes.count
            state.sizeBytes = range.upperBound
            if let expectation = key.expectation { state.entries.append(Entry(expectation: expectation, bytes: range)) }
        }
    }
}
