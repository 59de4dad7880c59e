/// Describes a value in at most about 400 characters. A long one keeps both ends, because an append changes the end.
func abridged(_ value: Any) -> String {
    let text: String
    if case ListModel.Answer.elements(let elements) = value {
        text = "elements(\(abridged(elements)))"
    } else if case RegisterModel.Answer.value(let value) = value {
        text = "value(\(quoted(value)))"
    } else if case RegisterModel.Call.compareAndSet(let expected, let new) = value {
        text = "compareAndSet(expected: \(quoted(expected)), new: \(quoted(new)))"
    } else if type(of: value) == RegisterModel.State.self {
        text = quoted(value as? String)
    } else if Mirror(reflecting: value).displayStyle == .collection, let list = value as? any BidirectionalCollection {
        return list.abridgedList
    } else {
        text = "\(value)"
    }
    return text.abridgedText
}

private func quoted(_ value: String?) -> String { value?.debugDescription ?? "nil" }

extension BidirectionalCollection {
    fileprivate var abridgedList: String {
        guard count > 20 else { return "\(self)".abridgedText }
        let start = "\(Array(prefix(3)))".dropLast()
        let end = "\(Array(suffix(8)))".dropFirst()
        return "\(start), … \(count - 11) more …, \(end)".abridgedText
    }
}

extension String {
    fileprivate var abridgedText: String {
        guard !unicodeScalars.dropFirst(400).isEmpty else { return self }
        return String(unicodeScalars.prefix(100)) + " … " + String(unicodeScalars.suffix(297))
    }
}
