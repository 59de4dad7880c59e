/// A call and its answer, for the models whose state is a text or nil. A list is the text of its elements' codes.
enum TextCall {
    /// Fits if the state is this.
    case equals(String?)
    /// Fits if the state is empty or nil.
    case isBlank
    /// Fits unless the state is this.
    case differs(String?)
    case write(String?)
    /// Fits if the state is `expected`. If the outcome is unknown, the other states need no place for it.
    case swap(expected: String?, new: String)
    /// Fits any state, or only one with `length` bytes.
    case append(String, length: Int?)
    /// A read with an unknown outcome, or an answer that the call never gives.
    case neverFits

    /// `answer` is nil if the outcome is unknown.
    init(_ call: RegisterModel.Call, _ answer: RegisterModel.Answer?) {
        self =
            switch (call, answer) {
            case (.read, .value(let value)): .equals(value)
            case (.write(let value), .done), (.write(let value), nil): .write(value)
            case (.delete, .done), (.delete, nil): .write(nil)
            case (.compareAndSet(let expected, _), .swapped(false)): .differs(expected)
            case (.compareAndSet(let expected, let new), .swapped(true)), (.compareAndSet(let expected, let new), nil):
                .swap(expected: expected, new: new)
            default: .neverFits
            }
    }

    init(_ call: JepsenModel.Call, _ answer: RegisterModel.Answer?) {
        self =
            switch (call, answer) {
            case (.register(let call), _): TextCall(call, answer)
            case (.get, .value(let value?)): value.isEmpty ? .isBlank : .equals(value)
            case (.append(let text), .done), (.append(let text), nil): .append(text, length: nil)
            default: .neverFits
            }
    }

    /// Gives each element that is read a code of four bytes. All other elements share one code.
    static func calls(ofList operations: [RecordedOperation<ListModel>]) -> [TextCall] {
        func code(_ number: Int) -> String {
            String(decoding: [21, 14, 7, 0].map { UInt8(number >> $0 & 127) }, as: UTF8.self)
        }
        var codes: [ExactText: String] = [:]
        for case .elements(let elements)? in operations.lazy.map(\.answer) {
            for element in elements.lazy.map(ExactText.init) where codes[element] == nil {
                codes[element] = code(codes.count + 1)
            }
        }
        let unread = code(0)
        return operations.map { operation in
            switch (operation.call, operation.answer) {
            case (.read, .elements(let elements)):
                .equals(elements.reduce(into: "") { $0 += codes[ExactText($1)] ?? unread })
            case (.append(let element), .count(let count)) where count > 0 && count <= operations.count:
                .append(codes[ExactText(element)] ?? unread, length: 4 * (count - 1))
            case (.append(let element), nil): .append(codes[ExactText(element)] ?? unread, length: nil)
            default: .neverFits
            }
        }
    }

    /// The text that it compares the state with, if any.
    var observed: String? {
        switch self {
        case .equals(let text), .differs(let text), .swap(let text, _): text
        default: nil
        }
    }

    var written: String? {
        switch self {
        case .write(let text): text
        case .swap(_, let text): text
        default: nil
        }
    }

    var appended: String? {
        if case .append(let text, _) = self { text } else { nil }
    }
}
