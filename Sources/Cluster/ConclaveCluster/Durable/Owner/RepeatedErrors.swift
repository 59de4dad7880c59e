import ConclaveClusterState

/// The errors of calls that an owner has stored in this second. A pure value.
///
/// Storing an error is a write. A caller that repeats a failing call so causes one a second, and not one for each call.
struct RepeatedErrors {
    private static let actorLimit = 1_000

    private var second: UInt64 = 0
    private var stored: [ActorKey: [UInt8]] = [:]

    /// Returns whether to store this error.
    mutating func isNew(_ reason: [UInt8], of actor: ActorKey, at now: Nanoseconds) -> Bool {
        if now.wholeMilliseconds / 1000 != second || stored.count >= Self.actorLimit { stored = [:] }
        second = now.wholeMilliseconds / 1000
        return stored.updateValue(reason, forKey: actor) != reason
    }
}
