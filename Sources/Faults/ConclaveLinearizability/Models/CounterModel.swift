/// A counter that starts at zero and wraps around.
package struct CounterModel: RecordableModel {
    /// Counter operations, each of which returns the resulting value.
    package enum Call: Hashable, Sendable {
        /// Returns the number.
        case read
        /// Adds a number, which may be negative.
        case add(Int)
    }

    /// Zero.
    package var initialState: Int { 0 }

    /// A counter.
    package init() {}

    /// Applies a call.
    package func apply(_ call: Call, to state: inout Int) -> Int {
        if case .add(let step) = call { state &+= step }
        return state
    }

    /// True for `read`.
    package func isReadOnly(_ call: Call) -> Bool { call == .read }

    /// `counter`
    package static var modelName: String { "counter" }

    /// `read`, or for example `add 3`.
    package static func text(of call: Call) -> String {
        switch call {
        case .read: "read"
        case .add(let step): "add \(step)"
        }
    }

    /// Parses the format of `text(of:)`.
    package static func call(from text: String) -> Call? {
        guard let words = TextToken.words(text, limit: 2) else { return nil }
        switch (words[0], words.count) {
        case ("read", 1): return .read
        case ("add", 2): return Int(words[1]).map(Call.add)
        default: return nil
        }
    }

    /// The number.
    package static func text(of answer: Int) -> String { "\(answer)" }

    /// Parses the format of `text(of:)`.
    package static func answer(from text: String) -> Int? { TextToken.words(text, limit: 1).flatMap { Int($0[0]) } }
}
