import ConclaveBytes
import ConclaveCoding
import ConclaveRemote

/// Encodes a state to read or compare it. Unlike the overload for messages, it does not look for lost properties,
/// because stored data must stay readable. `host` checks `init()`, and a turn calls `encodedForSaving`.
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

    /// For `host`. Throws `invalid` if a stored property of `init()` has no place in its coding.
    static func requireProperties(warnIn local: LocalServer) throws(ClusterError) {
        let value = Self()
        var bytes: [UInt8] = []
        // Each turn reports other errors.
        let result = Result { try WireFormat.encodeWhole(value, into: &bytes, limit: .max, context: nil) }
        if case .failure(let error as LostProperties) = result {
            throw ClusterError(.invalid, "the state of the kind \(kind) cannot be stored: \(error)")
        }
        let mirror = Mirror(reflecting: value)
        guard mirror.displayStyle == .struct, MemoryLayout<Self>.size > 0, !(value is any CustomReflectable),
            mirror.children.allSatisfy({ $0.label?.isEmpty ?? true })
        else { return }
        let text =
            "the kind \(kind) is built without reflection metadata, so a property that its coding loses goes unnoticed"
        local.log(.warning, text + ". Build it without -disable-reflection-metadata")
    }
}
