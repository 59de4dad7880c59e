extension RaftCore {
    /// The hard state with term `saved` is durable, while earlier entries wait for disk space.
    ///
    /// From now on this server answers a leader of this term, and reports how much of its log is durable. It then
    /// receives new entries, applies them and answers reads. Votes and acknowledgements still wait for the entries
    /// (rule P8).
    package mutating func hardStatePersisted(_ saved: Term) {
        if saved == term { persistedTerm = saved }
    }

    /// Payload bytes of a leader's entries that are not known to be applied. This server must lead.
    package var bytesUnderWay: Int { leading.uncommittedBytes + unappliedBytes }
}
