/// Whether the answers of a history say anything about what its writes did. If not, a pass would mean nothing.
package struct HistoryEvidence: Sendable {
    /// Why a history without evidence is undecided.
    package static let lack = "no answered read follows an answered write, and no other answer shows a call's effect"

    /// Whether a call got another answer than it would get as the first call.
    private var showsEffect = false
    /// The earliest invocation of an answered write.
    private var firstWrite: UInt64?
    /// The latest return of an answered read.
    private var lastRead: UInt64?

    package init() {}

    package init<Model>(_ history: History<Model>, _ model: Model) {
        for operation in history.operations where !showsEffect {
            guard case .answered(let answer, let returned) = operation.outcome else { continue }
            var state = model.initialState
            showsEffect = model.apply(operation.call, to: &state) != answer
            if model.isReadOnly(operation.call) {
                lastRead = max(lastRead ?? .min, returned)
            } else {
                firstWrite = min(firstWrite ?? .max, operation.invoked)
            }
        }
    }

    package var isSufficient: Bool {
        guard let firstWrite, let lastRead else { return showsEffect }
        return showsEffect || firstWrite <= lastRead
    }

    /// Adds the evidence of other keys, whose times come from the same clock.
    mutating func add(_ other: Self) {
        showsEffect = showsEffect || other.showsEffect
        if let time = other.firstWrite { firstWrite = min(firstWrite ?? .max, time) }
        if let time = other.lastRead { lastRead = max(lastRead ?? .min, time) }
    }
}
