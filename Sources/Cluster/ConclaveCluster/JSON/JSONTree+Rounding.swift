extension JSONTree {
    /// The first number in whose place `other` has only the nearest `Float` or `Double`.
    ///
    /// All elements of an array share a path, because a set may change its order.
    func number(roundedIn other: JSONTree) -> (path: String, text: String)? {
        var texts: [[String]: Set<String>] = [:]
        var values: [[String]: Set<Double>] = [:]
        other.forEachNumber(at: []) { path, text, value in
            texts[path, default: []].insert(text)
            values[path, default: []].insert(value)
        }
        var found: (path: String, text: String)?
        forEachNumber(at: []) { path, text, value in
            guard found == nil, let kept = values[path], texts[path]?.contains(text) == false else { return }
            let fitsDouble = Int128(text) == nil || Int128(text) == Int128(exactly: value)
            if fitsDouble, kept.contains(value) || Float(exactly: value) != nil { return }
            // JSON has the shortest digits that identify a Float.
            let shortened = Float(text).flatMap { Double($0.description) } ?? value
            if kept.contains(value) || kept.contains(shortened) { found = (path.joined(separator: "."), text) }
        }
        return found
    }

    private func forEachNumber(at path: [String], _ visit: ([String], String, Double) -> Void) {
        switch self {
        case .string: break
        case .word(let text):
            if let value = Double(text) { visit(path, text, value) }
        case .array(let elements):
            for element in elements { element.forEachNumber(at: path, visit) }
        case .object(let members):
            for member in members { member.value.forEachNumber(at: path + [member.name], visit) }
        }
    }
}
