package import ConclaveCluster

// The answers to repairs. The names of the properties are those of the JSON, and must stay.

/// A state or a job, to be edited.
package struct ValueReport: Codable, Equatable, Sendable {
    package let valueJSON: String
    package let revision: String
}

/// See `DurableRepairs.Receipt`.
package struct RepairReport: Codable, Equatable, Sendable {
    package struct Answer: Codable, Equatable, Sendable {
        package let valueJSON: String?
        package let error: String?
    }

    /// False for a dry run, and for a part of an import that is not its last.
    package let done: Bool
    package let wasRepeated: Bool
    package let count: Int
    package let droppedFields: [String]
    package let answers: [Answer]
    /// The `line` for the next part of an import.
    package let nextLine: Int?
    /// Nil for a repetition, and before the last part of an import.
    package let plan: DurableRepairs.Plan?
}

/// The answer to a retry, a discard or a cancellation.
package struct InterventionReport: Codable, Equatable, Sendable {
    /// False for a dry run.
    package let done: Bool
    package let plan: DurableRepairs.Plan
}

/// Both are nil until the snapshot is written.
package struct BackupReport: Codable, Equatable, Sendable {
    package var id: Int?
    package var bytes: Int?
}

package struct BackupPart: Codable, Equatable, Sendable {
    package let base64: String
}

/// The answer of `/api/messages`.
package struct MessagePage: Codable, Sendable {
    package let messages: [DurableRepairs.StoredMessage]
    package let hasMore: Bool
}
