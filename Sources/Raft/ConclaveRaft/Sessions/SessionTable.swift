import RaftCore

/// Limits of the session table. Each is at least 1.
struct SessionLimits: Hashable, Sendable {
    /// Maximum sessions. Beyond this, the least recently active one is evicted.
    var sessions: Int
    /// Maximum commands per session, counted from the oldest unanswered one.
    var window: UInt64
    /// Maximum size of a cached response. For a larger one, the table records only that the command was applied.
    var answerBytes: Int
    /// Maximum size of all responses. Beyond this, the least recently active session is evicted.
    var totalBytes: Int
    /// Log time in nanoseconds after which an inactive session ends.
    var idleNanoseconds: UInt64

    init(
        sessions: Int = 4096,
        window: UInt64 = 256,
        answerBytes: Int = 64 << 10,
        totalBytes: Int = 64 << 20,
        idleNanoseconds: UInt64 = 600_000_000_000
    ) {
        precondition(sessions >= 1 && window >= 1 && answerBytes >= 1 && totalBytes >= 1, "a bound below 1")
        self.sessions = sessions
        self.window = window
        self.answerBytes = answerBytes
        self.totalBytes = totalBytes
        self.idleNanoseconds = idleNanoseconds
    }
}

/// The sessions of all clients and their cached responses (Raft dissertation §6.3). A pure value.
///
/// Part of the replicated state: only log entries change it, and snapshots include it. It uses the time that leaders
/// write into the log, which never decreases, rather than a local clock.
struct SessionTable: Hashable, Sendable {
    enum Admission: Hashable, Sendable {
        /// Apply the command and `record` its response.
        case new
        /// The command was applied before, with this response.
        case answered([UInt8])
        case refused(SessionRefusal)
    }

    private struct Answer: Hashable, Sendable {
        var sequence: UInt64
        /// Nil if the response was too large to store.
        var bytes: [UInt8]?
    }

    private struct Session: Hashable, Sendable {
        var activeAt: UInt64
        var firstUnanswered: UInt64 = 1
        /// The responses from `firstUnanswered` on. Invariant: ascending by sequence.
        var answers: [Answer] = []
        var bytes = 0

        /// Returns what it has removed.
        mutating func forget(before sequence: UInt64) -> (count: Int, bytes: Int) {
            guard sequence > firstUnanswered else { return (0, 0) }
            firstUnanswered = sequence
            let count = answers.prefix { $0.sequence < sequence }.count
            let freed = answers[..<count].reduce(0) { $0 + ($1.bytes?.count ?? 0) }
            bytes -= freed
            answers.removeFirst(count)
            return (count, freed)
        }

        func admission(of sequence: UInt64, window: UInt64) -> Admission {
            if sequence < firstUnanswered { return .refused(.answerForgotten) }
            if sequence - firstUnanswered >= window { return .refused(.windowExceeded) }
            let place = place(of: sequence)
            guard place < answers.count, answers[place].sequence == sequence else { return .new }
            return answers[place].bytes.map { .answered($0) } ?? .refused(.answerForgotten)
        }

        mutating func add(_ answer: Answer) {
            answers.insert(answer, at: place(of: answer.sequence))
            bytes += answer.bytes?.count ?? 0
        }

        /// The index of the response with `sequence`, or the index at which to insert it.
        func place(of sequence: UInt64) -> Int {
            // Except for repeated commands, sequences ascend, so the search starts at the end.
            var place = answers.count
            while place > 0, answers[place - 1].sequence >= sequence { place -= 1 }
            return place
        }
    }

    let limits: SessionLimits
    /// Log time: the highest stamp so far.
    private(set) var time: UInt64 = 0
    /// The highest version of the state machine that an applied command has needed. Stored with the sessions, which are
    /// the library's part of a snapshot.
    var versionInUse: UInt32 = 0
    private var sessions: [SessionID: Session] = [:]
    private(set) var bytes = 0
    private var answerCount = 0
    /// No session expires before this time.
    private var nextExpiry: UInt64 = .max

    init(limits: SessionLimits = SessionLimits()) { self.limits = limits }

    var count: Int { sessions.count }

    /// An upper estimate of the memory for the table and its encoding in a snapshot.
    var memoryBytes: Int { 3 * bytes + 128 * answerCount + 256 * sessions.count }

    /// Call this before an entry with this stamp is applied. Ends sessions that have expired.
    mutating func advance(to stamp: UInt64) {
        time = max(time, stamp)
        guard time >= nextExpiry else { return }
        for (id, session) in sessions where isExpired(session) { end(id) }
        updateNextExpiry()
    }

    mutating func register(at index: LogIndex) -> SessionID {
        if sessions.count >= limits.sessions { endMostSilent(but: nil) }
        let id = SessionID(rawValue: index.rawValue)
        sessions[id] = Session(activeAt: time)
        nextExpiry = min(nextExpiry, time.addingReportingOverflow(limits.idleNanoseconds).partialValue)
        return id
    }

    /// Marks a session as active. Returns false if it has ended.
    mutating func keepAlive(_ id: SessionID) -> Bool {
        guard sessions[id] != nil else { return false }
        sessions[id]?.activeAt = time
        return true
    }

    mutating func end(_ id: SessionID) {
        guard let session = sessions.removeValue(forKey: id) else { return }
        bytes -= session.bytes
        answerCount -= session.answers.count
    }

    /// Decides what to do with a command, and marks its session as active.
    mutating func admit(_ command: SessionCommand) -> Admission {
        guard let index = sessions.index(forKey: command.session) else { return .refused(.unknownSession) }
        sessions.values[index].activeAt = time
        let forgotten = sessions.values[index].forget(before: min(command.firstUnanswered, command.sequence))
        bytes -= forgotten.bytes
        answerCount -= forgotten.count
        return sessions.values[index].admission(of: command.sequence, window: limits.window)
    }

    /// Stores the response to a command that was admitted as new.
    mutating func record(_ answer: [UInt8], of command: SessionCommand) {
        guard let index = sessions.index(forKey: command.session) else { return }
        let kept = answer.count <= limits.answerBytes ? answer : nil
        sessions.values[index].add(Answer(sequence: command.sequence, bytes: kept))
        bytes += kept?.count ?? 0
        answerCount += 1
        while bytes > limits.totalBytes, endMostSilent(but: command.session) {}
    }

    // MARK: Expiry

    private func isExpired(_ session: Session) -> Bool { time - session.activeAt >= limits.idleNanoseconds }

    private mutating func updateNextExpiry() {
        let oldest = sessions.values.map(\.activeAt).min()
        nextExpiry = oldest.map { $0.addingReportingOverflow(limits.idleNanoseconds).partialValue } ?? .max
    }

    @discardableResult
    private mutating func endMostSilent(but spared: SessionID?) -> Bool {
        let silent = sessions.filter { $0.key != spared }
            .min { ($0.value.activeAt, $0.key) < ($1.value.activeAt, $1.key) }
        guard let silent else { return false }
        end(silent.key)
        return true
    }
}

// MARK: - Snapshots

extension SessionTable {
    /// Equal tables have equal encodings.
    func encoded() -> [UInt8] {
        var writer = WireWriter(reserving: 16 + sessions.count * 64 + bytes)
        writer.put(time)
        writer.put(UInt32(sessions.count))
        for (id, session) in sessions.sorted(by: { $0.key < $1.key }) {
            writer.put(id.rawValue)
            writer.put(session.activeAt)
            writer.put(session.firstUnanswered)
            writer.put(UInt32(session.answers.count))
            for answer in session.answers {
                writer.put(answer.sequence)
                writer.put(answer.bytes != nil)
                if let bytes = answer.bytes { writer.put(bytes) }
            }
        }
        if versionInUse > 0 { writer.put(versionInUse) }
        return writer.bytes
    }

    init(decoding encoded: [UInt8], limits: SessionLimits = SessionLimits()) throws(WireError) {
        self.init(limits: limits)
        do {
            try encoded.withUnsafeBytes { raw in
                var reader = WireReader(raw)
                time = try reader.take()
                let count: UInt32 = try reader.take()
                for _ in 0..<count { try takeSession(&reader) }
                if reader.remaining == MemoryLayout<UInt32>.size { versionInUse = try reader.take() }
                guard reader.remaining == 0 else { throw WireError.trailingBytes(reader.remaining) }
            }
        } catch let error as WireError {
            throw error
        } catch {
            preconditionFailure("a reader throws WireError only, not \(error)")
        }
        updateNextExpiry()
    }

    private mutating func takeSession(_ reader: inout WireReader) throws(WireError) {
        let id = SessionID(rawValue: try reader.take())
        var session = Session(activeAt: try reader.take())
        guard session.activeAt <= time, sessions[id] == nil else { throw .badSessions }
        session.firstUnanswered = try reader.take()
        let count: UInt32 = try reader.take()
        for _ in 0..<count {
            let sequence: UInt64 = try reader.take()
            guard sequence >= session.firstUnanswered, session.answers.last.map({ $0.sequence < sequence }) ?? true
            else { throw .badSessions }
            let bytes = try reader.takeFlag() ? try reader.takePayload() : nil
            session.answers.append(Answer(sequence: sequence, bytes: bytes))
            session.bytes += bytes?.count ?? 0
        }
        bytes += session.bytes
        answerCount += session.answers.count
        sessions[id] = session
    }
}
