internal import ConclaveKeyValue
internal import RaftCore

/// Follows the log with the models, and compares them with each server's store and each client's replies.
///
/// The log gives only the order and the time. What an entry does follows from the calls that a client has sent. Each
/// check returns a violation, or nil.
///
/// The checkers require:
///
/// - `store model`: A write is applied at most once, and never after it was refused. A read shows the keys as they were
///   at some point while it ran. The commands of a connection take effect in order.
/// - `expiry`: A key expires in the first entry after its deadline, and never comes back. The store's time is at most
///   0.5 s ahead. Keys expire without traffic. In a run without faults, no read shows a key after its deadline.
/// - `transactions`: All commands are applied in one entry, or none. A transaction that was discarded or had an error
///   in its queue never reaches the log.
/// - `watch`: `EXEC` commits only if no watched key has changed, and aborts only if one may have.
/// - `subscriptions`: A subscriber gets no old message. It gets each later one once and in order, or is disconnected.
///   This includes patterns, and the notifications of expiry.
struct StoreChecker {
    /// A write or a transaction. It takes effect as a whole, in one entry, and at most once.
    struct Request {
        let calls: [StoreCall]
        let isTransaction: Bool
        let watch: WatchModel?
        /// How the request looks in the log.
        fileprivate let steps: [KeyValueWrite]

        init(_ call: StoreCall) {
            calls = [call]
            isTransaction = false
            watch = nil
            steps = [call.step]
        }

        init(transaction: [StoreCall], marker: String, watch: WatchModel?) {
            calls = [.set(.marker, marker)] + transaction
            isTransaction = true
            self.watch = watch
            steps = calls.map(\.step)
        }

        fileprivate var checker: String { isTransaction ? "transactions" : "store model" }
    }

    /// How far one connection has come. Its commands take effect in order, and after everything that was applied when
    /// it sent them.
    struct Cursor {
        fileprivate var readRevision: Int
        fileprivate var writeRevision = 0
        fileprivate var lastOrder = 0
    }

    private struct Outcome {
        let revision: Int
        let order: Int
        /// Nil if the transaction was aborted. See `KeyModel.perform`.
        let replies: [RESPReply?]?
    }

    private(set) var keys = KeyModel()
    /// The requests that were sent, and are neither applied nor refused.
    private var open: [[KeyValueWrite]: (ticket: Int, request: Request)] = [:]
    /// By ticket, until the client has its reply.
    private var outcomes: [Int: Outcome] = [:]
    private var ticketCount = 0
    private var appliedCount = 0
    private var lastTransaction = -1

    // MARK: Servers

    /// A server has applied an entry with these steps. `store` is the result.
    mutating func applied(_ steps: [KeyValueWrite], to store: KeyValueStore, stamp: UnixMilliseconds, by id: NodeID)
        -> String?
    {
        if store.revision == keys.revision + 1 {
            keys.beginEntry(stamp: stamp)
            if let violation = follow(steps, store) { return violation }
        }
        return compare(store, of: id)
    }

    private mutating func follow(_ steps: [KeyValueWrite], _ store: KeyValueStore) -> String? {
        if case .requireUnchanged = steps.first {
            lastTransaction = keys.revision
            guard let (ticket, request) = open.removeValue(forKey: Array(steps.dropFirst())), request.isTransaction,
                case .set(let key, let marker, _, _) = request.calls[0]
            else { return "transactions: entry \(keys.revision) is not a transaction that a client waits for" }
            let isCommitted = store.value(of: key.bytes)?.text == marker
            let watch = request.watch ?? WatchModel(keys: [], revisions: 0...0)
            if let violation = watch.check(isCommitted: isCommitted, in: keys) { return violation }
            record(ticket, isCommitted ? request.calls : nil)
            return nil
        }
        for step in steps {
            if case .read = step { continue }
            if case .selectKeyEvents = step { continue }
            guard let (ticket, request) = open.removeValue(forKey: [step]) else {
                return "store model: entry \(keys.revision) has a write that was refused, applied before or never sent"
            }
            record(ticket, request.calls)
        }
        return nil
    }

    private mutating func record(_ ticket: Int, _ calls: [StoreCall]?) {
        appliedCount += 1
        let replies = calls?.map { keys.perform($0) }
        outcomes[ticket] = Outcome(revision: keys.revision, order: appliedCount, replies: replies)
    }

    func compare(_ store: KeyValueStore, of id: NodeID) -> String? {
        let revision = Int(store.revision)
        for key in StoreCall.Key.all {
            let name = key.bytes
            let reads: [(StoreCall, KeyValueRead)] = [
                (.get(key), .get(key: name)),
                (.deadline(key), .deadline(key: name, isRelative: false, inSeconds: false)),
            ]
            for (call, read) in reads {
                let found = store.answer(read)
                let expected = keys.answer(call, at: revision)
                guard found != expected else { continue }
                let checker = revision == lastTransaction ? "transactions" : checker(of: call, at: revision)
                return "\(checker): after entry \(revision), \(call) gives \(found.brief) on server \(id), not "
                    + expected.brief + (keys[key, at: revision - 1].isExpiry ? "; the key had expired" : "")
            }
        }
        return nil
    }

    private func checker(of read: StoreCall, at revision: Int) -> String {
        read.readKeys.contains { keys.involvesExpiry($0, at: revision) } ? "expiry" : "store model"
    }

    // MARK: Clients

    /// The cursor for commands that a client is about to send.
    var cursor: Cursor { Cursor(readRevision: keys.revision) }

    /// Returns a ticket. Returns nil if an equal request is open, because the log could not tell them apart.
    mutating func willSend(_ request: Request) -> Int? {
        guard open[request.steps] == nil else { return nil }
        ticketCount += 1
        open[request.steps] = (ticketCount, request)
        return ticketCount
    }

    /// Checks the reply to a write or to EXEC.
    mutating func answered(_ request: Request, ticket: Int, with reply: RESPReply, _ cursor: inout Cursor) -> String? {
        let outcome = outcomes.removeValue(forKey: ticket)
        if reply.isUnknown { return nil }
        var what: String { "\(request.checker): \(request.calls.map(\.description).joined(separator: ", "))" }
        guard let outcome else {
            open[request.steps] = nil
            return reply.isRefusal ? nil : "\(what) was answered with \(reply.brief), but never applied"
        }
        guard Self.matches(reply, outcome.replies, isTransaction: request.isTransaction) else {
            let expected = outcome.replies?.map { $0?.brief ?? "a number" }.joined(separator: ", ") ?? "nil"
            return "\(what) in entry \(outcome.revision) was answered with \(reply.brief), not with \(expected)"
        }
        guard outcome.revision > cursor.readRevision, outcome.order > cursor.lastOrder else {
            return "\(what) in entry \(outcome.revision) overtook an earlier command of its connection"
        }
        cursor.writeRevision = outcome.revision
        cursor.lastOrder = outcome.order
        return nil
    }

    /// Checks the reply to a read: the keys must have been like that at some point while it ran.
    func answered(_ read: StoreCall, with reply: RESPReply, _ cursor: inout Cursor) -> String? {
        if reply.isRefusal || reply.isUnknown { return nil }
        let first = max(cursor.readRevision, cursor.writeRevision)
        guard let revision = (first...keys.revision).first(where: { keys.answer(read, at: $0) == reply }) else {
            return "\(checker(of: read, at: first)): \(read) was answered with \(reply.brief), which no entry from "
                + "\(first) to \(keys.revision) explains; the last one gives \(keys.answer(read, at: keys.revision).brief)"
        }
        cursor.readRevision = revision
        return nil
    }

    /// Checks that a read, which `answered` has just accepted, shows no key whose deadline is before `time`.
    func checkPunctual(_ read: StoreCall, sentAt time: UnixMilliseconds, _ cursor: Cursor) -> String? {
        let answer = keys.answer(read, at: cursor.readRevision)
        let isPunctual = (cursor.readRevision...keys.revision).contains { revision in
            keys.answer(read, at: revision) == answer
                && read.readKeys.allSatisfy { keys[$0, at: revision].deadline ?? .max >= time }
        }
        return isPunctual ? nil : "expiry: \(read) was answered with \(answer.brief) after the deadline"
    }

    private static func matches(_ reply: RESPReply, _ expected: [RESPReply?]?, isTransaction: Bool) -> Bool {
        guard let expected else { return reply == .null }
        var replies = [reply]
        if isTransaction {
            guard case .array(let parts) = reply else { return false }
            replies = parts
        }
        return replies.elementsEqual(expected) { reply, expected in
            guard let expected else { return reply.errorCode == nil }
            return reply == expected || expected.errorCode != nil && reply.errorCode == expected.errorCode
        }
    }
}
