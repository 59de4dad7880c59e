/// What a deleted actor will not learn, although the work may have had its effect. For the log; not replicated.
package struct DiscardedOutcome: Equatable, Sendable {
    package enum Subject: Equatable, Sendable {
        case success(of: ActorKey)
        /// Outcomes that were in the inbox. It knows neither their jobs' keys, nor how these have ended.
        case messages(ofKind: ClusterName, count: Int)
    }

    package let starter: ActorKey
    package let subject: Subject
    /// The process that logs it. So no other replica repeats the line, and no restart does.
    package var witness: ServerProcess?

    /// One for each kind of job among the items.
    static func counting(_ items: [InboxItem], of starter: ActorKey) -> [Self] {
        let counts = Dictionary(items.compactMap(\.job).map { ($0, 1) }, uniquingKeysWith: +)
        return counts.sorted { $0.key < $1.key }.map {
            Self(starter: starter, subject: .messages(ofKind: $0.key, count: $0.value))
        }
    }
}
