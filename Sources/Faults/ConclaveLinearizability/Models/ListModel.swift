/// A list. Clients append values to it and read all of them, which shows the order of the appends. Values are
/// compared by their bytes.
package struct ListModel: RecordableModel {
    /// List operations.
    package enum Call: Hashable, Sendable {
        /// Returns `elements`.
        case read
        /// Returns `count`.
        case append(String)

        /// Compares values by their bytes.
        package static func == (left: Self, right: Self) -> Bool {
            switch (left, right) {
            case (.read, .read): true
            case (.append(let left), .append(let right)): ExactText.areEqual(left, right)
            default: false
            }
        }
    }

    /// Results of list operations.
    package enum Answer: Hashable, Sendable {
        /// All elements, the oldest first.
        case elements([String])
        /// The new number of elements.
        case count(Int)

        /// Compares values by their bytes.
        package static func == (left: Self, right: Self) -> Bool {
            switch (left, right) {
            case (.elements(let left), .elements(let right)): left.elementsEqual(right, by: ExactText.areEqual)
            case (.count(let left), .count(let right)): left == right
            default: false
            }
        }
    }

    /// No elements.
    package var initialState: [String] { [] }

    /// A list.
    package init() {}

    /// Applies a call.
    package func apply(_ call: Call, to state: inout [String]) -> Answer {
        guard case .append(let element) = call else { return .elements(state) }
        state.append(element)
        return .count(state.count)
    }

    /// True for `read`.
    package func isReadOnly(_ call: Call) -> Bool { call == .read }

    /// `list`
    package static var modelName: String { "list" }

    /// `read`, or for example `append a`.
    package static func text(of call: Call) -> String {
        switch call {
        case .read: "read"
        case .append(let element): "append \(TextToken.text(element))"
        }
    }

    /// Parses the format of `text(of:)`.
    package static func call(from text: String) -> Call? {
        guard let words = TextToken.words(text, limit: 2) else { return nil }
        switch (words[0], words.count) {
        case ("read", 1): return .read
        case ("append", 2): return TextToken.value(words[1]).flatMap { $0 }.map(Call.append)
        default: return nil
        }
    }

    /// For example `count 2`, or `elements a b`.
    package static func text(of answer: Answer) -> String {
        switch answer {
        case .count(let count): "count \(count)"
        case .elements(let elements): (["elements"] + elements.map { TextToken.text($0) }).joined(separator: " ")
        }
    }

    /// Parses the format of `text(of:)`.
    package static func answer(from text: String) -> Answer? {
        guard let words = TextToken.words(text, limit: .max) else { return nil }
        if words.first == "elements" {
            var elements: [String] = []
            for word in words.dropFirst() {
                guard let element = TextToken.value(word).flatMap({ $0 }) else { return nil }
                elements.append(element)
            }
            return .elements(elements)
        }
        guard words.count == 2, words[0] == "count" else { return nil }
        return Int(words[1]).map(Answer.count)
    }
}
