import ConclaveRemote

/// A type of error that callers of a durable actor can catch by that type: see ``DurableBehavior/declaredErrors``.
///
/// ```swift
/// public static let declaredErrors = [DeclaredError(SeatTaken.self, as: "seatTaken")]
/// ```
public struct DeclaredError: Sendable {
    fileprivate let type: any (Error & Codable).Type
    fileprivate let name: String

    /// Declares a type under a name of 1 to 255 bytes.
    ///
    /// The name identifies the type in all builds, so keep it when you rename the type.
    public init<Failure: Error & Codable>(_ type: Failure.Type, as name: String) {
        self.type = type
        self.name = name
    }
}

extension DeclaredErrors {
    /// These declarations, and those of a kind. The kind may repeat a declaration exactly.
    func adding(_ others: [DeclaredError]) throws(ClusterError) -> DeclaredErrors {
        var all = self
        for error in others where !contains(error.type, as: error.name) { all.add(error.type, as: error.name) }
        if let mistake = all.mistake { throw ClusterError(.invalid, mistake) }
        return all
    }
}
