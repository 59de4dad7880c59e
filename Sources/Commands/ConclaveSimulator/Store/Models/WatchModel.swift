internal import ConclaveKeyValue

/// The model of WATCH: EXEC commits only if no watched key has changed since, and aborts only if one may have.
struct WatchModel {
    let keys: [StoreCall.Key]
    /// The log's revision when the client sent WATCH, and when it had the reply.
    let revisions: ClosedRange<Int>

    /// Judges a transaction whose entry has begun in `model`, before its commands run there.
    func check(isCommitted: Bool, in model: KeyModel) -> String? {
        if isCommitted {
            guard let key = keys.first(where: { model[$0].revision > revisions.upperBound }) else { return nil }
            return "watch: entry \(model.revision) committed a transaction, but \(key) changed in entry "
                + "\(model[key].revision), after WATCH"
        }
        let mayHaveChanged = keys.contains { key in
            // The store may take a flush for a change of a missing key.
            max(model[key].revision, model[key].value == nil ? model.lastFlush : 0) > revisions.lowerBound
        }
        if mayHaveChanged { return nil }
        return "watch: entry \(model.revision) aborted a transaction, but no watched key has changed"
    }
}
