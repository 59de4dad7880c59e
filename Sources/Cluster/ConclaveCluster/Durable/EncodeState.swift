import ConclaveCoding
import ConclaveRemote

/// Encodes a state to read or compare it. Unlike the overload for messages, it does not look for lost properties,
/// because stored data must stay readable. Only a handler can set such a property, so a turn calls `encodedForSaving`.
func encodeDurable(_ state: some DurableBehavior, as role: String = "a durable actor's state", limit: Int)
    throws(ClusterError) -> [UInt8]
{
    try encodeDurable(state, as: role, limit: limit, checksProperties: false)
}

extension DurableBehavior {
    /// Throws `invalid` if the encoding loses a property that `unstoredProperties` does not list.
    func encodedForSaving(limit: Int) throws(ClusterError) -> [UInt8] {
        try encodeDurable(self, as: "a durable actor's state", limit: limit, checksProperties: true)
    }

    /// Throws `invalid` if one of these keys belongs to a stored property, whose value a decoded copy then lacks.
    func requireProperties(despiteUnread keys: Set<String>) throws(ClusterError) {
        if keys.isEmpty { return }
        do { try WireFormat.requireProperties(of: self, unreadKeys: keys) } catch {
            let hint = "Swift decodes no `let` that has an initial value, so declare it with `var`"
            throw ClusterError(
                .invalid,
                "a durable actor's state writes a key that it does not read: \(error). \(hint)"
            )
        }
    }
}
