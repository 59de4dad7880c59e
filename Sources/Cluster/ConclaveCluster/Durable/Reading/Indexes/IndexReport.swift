import ConclaveClusterState

package struct IndexReport: Codable, Equatable, Sendable {
    package let fields: [String]
    package let entries: Int
    package let bytes: Int
    /// Why its queries wait or fail.
    package internal(set) var problem: String?

    init(_ index: StateIndex) {
        fields = index.definition.paths.map(\.text)
        entries = index.entries.count
        bytes = index.memoryBytes
        problem = index.failure?.description ?? (index.isReady ? nil : "it is being built")
    }
}

/// How near one index is to its limits.
struct IndexSize: Sendable {
    let definition: IndexDefinition
    let phase: StateIndex.Phase
    let bytes: Int
    /// See `StateIndex.entryCounts`.
    let entryCounts: [ClusterName: Int]
    /// The error of its queries, if a limit is the reason.
    let refusal: String?

    init(_ index: StateIndex) {
        definition = index.definition
        phase = index.phase
        bytes = index.memoryBytes
        entryCounts = index.entryCounts
        refusal = index.failure.flatMap { $0.reason == .limit ? $0.description : nil }
    }
}
