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
    struct Step: Equatable {
        let name: [UInt8]
        /// If the name is a number. It then also chooses an element of a list.
        let index: Int?

        var text: String { String(decoding: name, as: UTF8.self) }
    }

    static let limitBytes = 1000

    /// The path as the user wrote it.
    let text: String
    /// Invariant: not empty.
    private(set) var steps: [Step] = []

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

    var topName: [UInt8] { steps[0].name }

    /// Whether a state has the path, if only with a nil or an empty list.
    func exists(in value: WireValue, from depth: Int = 0) -> Bool {
        guard depth < steps.count else { return true }
        if let inner = value.field(steps[depth].name) { return exists(in: inner, from: depth + 1) }
        var isFound = false
        value.forEachElement {
            isFound = isFound || exists(in: $0, from: steps[depth].index == nil ? depth : depth + 1)
        }
        return isFound
    }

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
