package import RaftCore

/// Servers keep their votes and acknowledgements, even across restarts (rules P7, P8, P28, P34).
package struct PromiseChecker: Sendable {
    private struct Promise {
        var term = Term.zero
        var vote: NodeID?
        var match = LogIndex.zero
        /// The server's disk has lost this promise, and the server does not know it. The vote still counts.
        var isForgotten = false
    }

    private var promises = NumberedTable<NodeID, Promise>()

    package init() {}

    /// The server lost its data. The others refuse it, so its promises no longer count.
    package mutating func released(_ server: NodeID) { promises[server] = nil }

    /// The server's disk has lost a part of its promises, and the server does not know it yet.
    package mutating func forgot(_ server: NodeID) {
        promises[server]?.match = .zero
        promises[server]?.isForgotten = true
    }

    package mutating func voted(_ server: NodeID, for candidate: NodeID, in term: Term) -> String? {
        advance(server, to: term)
        guard let promise = promises[server], promise.term == term else { return nil }
        if let vote = promise.vote, vote != candidate {
            return "one vote a term: server \(server) voted for \(vote) and for \(candidate) in \(term)"
        }
        promises[server]?.vote = candidate
        return nil
    }

    /// Returns whether the server promises more than before.
    @discardableResult
    package mutating func acknowledged(_ server: NodeID, upTo match: LogIndex, in term: Term) -> Bool {
        let isNewTerm = advance(server, to: term)
        guard let promise = promises[server], promise.term == term, match > promise.match else { return isNewTerm }
        promises[server]?.match = match
        return true
    }

    @discardableResult
    private mutating func advance(_ server: NodeID, to term: Term) -> Bool {
        if let promise = promises[server], promise.term >= term { return false }
        promises[server] = Promise(term: term)
        return true
    }

    package mutating func look(at core: some ObservedCore) -> String? {
        guard let promise = promises[core.id] else { return nil }
        if promise.isForgotten {
            if core.term >= promise.term { promises[core.id]?.isForgotten = false }
            return nil
        }
        if core.term < promise.term {
            return "promises kept: server \(core.id) made a promise in \(promise.term) but is in \(core.term) again"
        }
        // In a later term a leader may have replaced the entry. A server in quarantine knows that it lost entries.
        guard core.term == promise.term, core.lastIndex < promise.match, !core.isQuarantined else { return nil }
        return
            "promises kept: server \(core.id) acknowledged \(promise.match) in \(core.term), but its log ends at \(core.lastIndex)"
    }
}
