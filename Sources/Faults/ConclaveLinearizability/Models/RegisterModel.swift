/// One key of a key-value store: it has a value or none. Values are compared by their bytes.
package struct RegisterModel: RecordableModel {
    /// Nil if the key has no value.
    package typealias State = String?

    /// Register operations.
    package enum Call: Hashable, Sendable {
        /// Returns `value`.
        case read
        /// Returns `done`.
        case write(String)
        /// Returns `done`.
        case delete
        /// Writes `new` if the value is `expected` (nil for no value), and returns `swapped`.
        case compareAndSet(expected: String?, new: String)

        /// Compares values by their bytes.
        package static func == (left: Self, right: Self) -> Bool {
            switch (left, right) {
            case (.read, .read), (.delete, .delete): true
            case (.write(let left), .write(let right)): ExactText.areEqual(left, right)
            case (.compareAndSet(let leftOld, let leftNew), .compareAndSet(let rightOld, let rightNew)):
                ExactText.areEqual(leftOld, rightOld) && ExactText.areEqual(leftNew, rightNew)
            default: false
            }
        }
    }

    /// Results of register operations.
    package enum Answer: Hashable, Sendable {
        /// The value, if the register has one.
        case value(String?)
        /// The answer to a write or a delete.
        case done
        /// Whether the value was the expected one.
        case swapped(Bool)

        /// Compares values by their bytes.
        package static func == (left: Self, right: Self) -> Bool {
            switch (left, right) {
            case (.value(let left), .value(let right)): ExactText.areEqual(left, right)
            case (.done, .done): true
            case (.swapped(let left), .swapped(let right)): left == right
            default: false
            }
        }
    }

    /// The value before the first call; nil by default.
    package let initialState: String?

    /// Creates a register.
    package init(initialValue: String? = nil) { initialState = initialValue }

    /// Applies a call.
    package func apply(_ call: Call, to state: inout String?) -> Answer {
        switch call {
        case .read: return .value(state)
        case .write(let value): state = value
        case .delete: state = nil
        case .compareAndSet(let expected, let new):
            guard ExactText.areEqual(state, expected) else { return .swapped(false) }
            state = new
            return .swapped(true)
        }
        return .done
    }

    /// True for `read`.
    package func isReadOnly(_ call: Call) -> Bool { call == .read }

    // MARK: Text

    /// `register`
    package static var modelName: String { "register" }

    /// For example `write 5`.
    package static func text(of call: Call) -> String {
        switch call {
        case .read: "read"
        case .write(let value): "write \(TextToken.text(value))"
        case .delete: "delete"
        case .compareAndSet(let expected, let new): "cas \(TextToken.text(expected)) \(TextToken.text(new))"
        }
    }

    /// Parses the format of `text(of:)`.
    package static func call(from text: String) -> Call? {
        guard let words = TextToken.words(text, limit: 3) else { return nil }
        switch (words[0], words.count) {
        case ("read", 1): return .read
        case ("delete", 1): return .delete
        case ("write", 2): return TextToken.value(words[1]).flatMap { $0 }.map(Call.write)
        case ("cas", 3):
            guard let expected = TextToken.value(words[1]), let new = TextToken.value(words[2]).flatMap({ $0 }) else {
                return nil
            }
            return .compareAndSet(expected: expected, new: new)
        default: return nil
        }
    }

    /// For example `value 5`.
    package static func text(of answer: Answer) -> String {
        switch answer {
        case .value(let value): "value \(TextToken.text(value))"
        case .done: "done"
        case .swapped(let wasExpected): "swapped \(wasExpected)"
        }
    }

    /// Parses the format of `text(of:)`.
    package static func answer(from text: String) -> Answer? {
        guard let words = TextToken.words(text, limit: 2) else { return nil }
        switch (words[0], words.count) {
        case ("done", 1): return .done
        case ("value", 2): return TextToken.value(words[1]).map(Answer.value)
        case ("swapped", 2): return Bool(words[1].lowercased()).map(Answer.swapped)
        default: return nil
        }
    }
}
