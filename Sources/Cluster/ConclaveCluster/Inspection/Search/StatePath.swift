import ConclaveCoding
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Names values in a stored state: `step`, `address.city`, `lines[0].item`, `prices["a b"]`.
///
/// A list without an index stands for each of its elements.
package struct StatePath: Equatable, Sendable {
    private struct Step: Equatable {
        let name: [UInt8]
        /// If the name is a number. It then also chooses an element of a list.
        let index: Int?
    }

    static let limitBytes = 1000

    /// As the user wrote it.
    let text: String
    private var steps: [Step] = []

    package init(_ text: String) throws(ClusterError) {
        var rest = Array(text.utf8)[...]
        try self.init(reading: &rest)
        guard rest.isEmpty else { throw Self.malformed(text.utf8) }
    }

    /// Reads up to the end, or up to a comparison.
    init(reading rest: inout ArraySlice<UInt8>) throws(ClusterError) {
        let whole = rest
        guard whole.count <= Self.limitBytes else {
            throw ClusterError(.invalid, "a field or a condition has at most \(Self.limitBytes) bytes")
        }
        while let first = rest.first, !"=!<>".utf8.contains(first) {
            var name: [UInt8]?
            if first == UInt8(ascii: "[") {
                rest.removeFirst()
                let isQuoted = rest.first == UInt8(ascii: "\"")
                name = isQuoted ? rest.takeQuoted() : rest.take(until: "]")
                guard rest.popFirst() == UInt8(ascii: "]") else { throw Self.malformed(whole) }
            } else {
                guard steps.isEmpty || rest.popFirst() == UInt8(ascii: ".") else { throw Self.malformed(whole) }
                name = rest.take(until: ".[=!<>")
            }
            guard let name else { throw Self.malformed(whole) }
            steps.append(Step(name: name, index: Int(String(decoding: name, as: UTF8.self))))
        }
        guard !steps.isEmpty else { throw Self.malformed(whole) }
        text = String(decoding: whole[..<rest.startIndex], as: UTF8.self).trimmed
    }

    /// See `KindFields`.
    var digest: UInt64 { FieldPath.digest(of: steps.map(\.name)) }

    /// Calls `body` with each value at the path, and returns whether the state has the path. An empty list has it.
    @discardableResult
    func forEachValue(in state: WireValue, _ body: (WireValue) -> Void) -> Bool { visit(state, from: 0, body) }

    /// The fields beside the first step that a state lacks, or inside the value at the path.
    func neighbours(in state: WireValue) -> [String] {
        var value = state
        func enterLists() {
            var first: WireValue?
            value.forEachElement { first = first ?? $0 }
            guard let first else { return }
            value = first
            enterLists()
        }
        for step in steps {
            let isElement = value.isList && step.index != nil
            enterLists()
            if isElement { continue }
            guard let next = value.field(step.name) else { break }
            value = next
        }
        enterLists()
        return value.fieldNames
    }

    private func visit(_ value: WireValue, from depth: Int, _ body: (WireValue) -> Void) -> Bool {
        guard value.isList else {
            guard depth == steps.count else {
                return value.field(steps[depth].name).map { visit($0, from: depth + 1, body) } ?? false
            }
            body(value)
            return true
        }
        let index = depth < steps.count ? steps[depth].index : nil
        var isFound = depth == steps.count
        var position = 0
        value.forEachElement { element in
            if index == nil || index == position, visit(element, from: index == nil ? depth : depth + 1, body) {
                isFound = true
            }
            position += 1
        }
        return isFound
    }

    private static func malformed(_ text: some Collection<UInt8>) -> ClusterError {
        let excerpt = String(decoding: text, as: UTF8.self).excerpt
        return ClusterError(.invalid, "'\(excerpt)' names no field. Write one like step, address.city or lines[0].item")
    }
}

extension ArraySlice<UInt8> {
    /// Removes the bytes before the first of `ends`, and returns them without outer spaces. Nil if that leaves none.
    fileprivate mutating func take(until ends: String) -> [UInt8]? {
        let taken = prefix { !ends.utf8.contains($0) }
        removeFirst(taken.count)
        let name = String(decoding: taken, as: UTF8.self).trimmed
        return name.isEmpty ? nil : Array(name.utf8)
    }

    /// Removes a JSON string from the start, and returns its content. Nil if the string is malformed.
    mutating func takeQuoted() -> [UInt8]? {
        var input = ByteScanner(self, line: 1)
        guard let text = try? input.jsonString() else { return nil }
        self = self[input.position...]
        return Array(text.utf8)
    }
}
