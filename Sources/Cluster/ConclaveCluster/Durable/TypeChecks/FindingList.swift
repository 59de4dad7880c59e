import ConclaveClusterState

/// Groups the equal differences of one kind. A pure value.
struct FindingList: Sendable {
    /// What the values of one finding share.
    struct Signature: Hashable, Sendable {
        let subject: TypeReport.Subject
        let effect: TypeReport.Effect
        let isProblem: Bool
        let fields: [String]
        /// Without digits, so that positions in lists do not count.
        let cause: String
    }

    struct Entry: Sendable {
        let signature: Signature
        var finding: TypeReport.Finding
        let value: StoredValue
    }

    /// The maximum number of problems with one subject. Notes have the same limit.
    private static let limit = 32

    private(set) var entries: [Entry] = []
    private let isForTest: Bool

    /// - Parameter isForTest: whether all values are decoded, and a doubt is a problem.
    init(isForTest: Bool) { self.isForTest = isForTest }

    mutating func add(_ difference: TypeDifference, in value: StoredValue) {
        let isProblem = difference.severity == .problem || (isForTest && difference.severity == .doubt)
        let signature = Signature(
            subject: value.subject,
            effect: difference.effect,
            isProblem: isProblem,
            fields: difference.fields,
            cause: difference.cause.filter { !$0.isNumber }
        )
        if let index = entries.firstIndex(where: { $0.signature == signature }) {
            return entries[index].finding.count += 1
        }
        let similar = entries.count { $0.finding.subject == value.subject && $0.finding.isProblem == isProblem }
        guard similar < Self.limit else { return }
        let finding = TypeReport.Finding(
            kind: KindName(value.actor.kind).name,
            key: value.actor.key.text,
            subject: value.subject,
            effect: difference.effect,
            fields: difference.fields,
            isProblem: isProblem,
            cause: difference.cause,
            remedy: difference.remedy,
            isCountExact: isForTest
        )
        entries.append(Entry(signature: signature, finding: finding, value: value))
    }
}

/// A state, a stored message or the input of a job.
struct StoredValue: Sendable {
    let actor: ActorKey
    let subject: TypeReport.Subject
    let bytes: [UInt8]
    /// Nil unless it is a state.
    private(set) var state: StoredState?

    init(_ bytes: [UInt8], _ subject: TypeReport.Subject, of actor: ActorKey) {
        self.actor = actor
        self.subject = subject
        self.bytes = bytes
    }

    init(_ state: StoredState, of actor: ActorKey) {
        self.init(state.bytes, .state, of: actor)
        self.state = state
    }

    init(_ item: InboxItem, of actor: ActorKey) {
        let subject: TypeReport.Subject =
            !item.reason.isEmpty ? .setAside : item.job != nil ? .jobOutcome : item.timer != nil ? .timer : .send
        self.init(item.message, subject, of: actor)
    }
}
