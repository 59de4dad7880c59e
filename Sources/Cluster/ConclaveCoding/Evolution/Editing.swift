// What an operator's edit of a value's JSON needs to know about its encoding.

extension WireFormat {
    /// The last element of a set in `jsonWithOrderMarks`.
    package static var setMark: String { OrderMark.set.rawValue }
    /// The last element of a dictionary that is a list of keys and values in turn.
    package static var dictionaryMark: String { OrderMark.dictionary.rawValue }

    /// Like `json`, with a mark at the end of each collection whose order has no meaning.
    package static func jsonWithOrderMarks(of value: some Encodable, quote: (String) -> String) throws -> String {
        var bytes: [UInt8] = []
        try encode(value, into: &bytes, context: nil, for: .digest)
        return try json(bytes, quote: quote)
    }

    /// Returns `edited`, with the parts of `original` wherever it equals `copy`.
    ///
    /// - Parameter copy: what remains of `original` after the way through JSON, without an edit.
    package static func restoring(_ original: [UInt8], copiedAs copy: [UInt8], in edited: [UInt8]) throws -> [UInt8] {
        try Part(edited).restoring(Part(original), copiedAs: Part(copy))
    }
}

/// An encoded value, taken apart by one level.
private struct Part {
    let bytes: [UInt8]
    let digest: UInt64
    let fields: [[UInt8]: [UInt8]]
    let elements: [[UInt8]]

    init(_ bytes: [UInt8]) throws {
        var fields: [[UInt8]: [UInt8]] = [:]
        var elements: [[UInt8]] = []
        digest = try bytes.withUnsafeBytes { bytes in
            let input = try WireBytes(checking: bytes)
            func value(at offset: Int) -> [UInt8] { Array(input[offset..<input.end(at: offset)]) }
            if input[0] == Tag.record {
                Record(at: 0, in: input).forEachField(in: input) {
                    fields[Array(input[$0.name])] = value(at: Int($0.value))
                }
            } else if input[0] == Tag.list {
                var cursor = input.content(at: 0).lowerBound
                while cursor < input.end(at: 0) {
                    elements.append(value(at: cursor))
                    cursor = input.end(at: cursor)
                }
            }
            return input.contentDigest(at: 0)
        }
        self.bytes = bytes
        self.fields = fields
        self.elements = elements
    }

    func restoring(_ original: Part, copiedAs copy: Part) throws -> [UInt8] {
        if digest == copy.digest { return original.bytes }
        guard bytes[0] == copy.bytes[0], bytes[0] == original.bytes[0] else { return bytes }
        var content: [UInt8] = []
        if bytes[0] == Tag.record {
            let lost = original.fields.filter { copy.fields[$0.key] == nil }
            let all = lost.merging(fields) { $1 }
            for (name, value) in all.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
                content += WireBytes.length(name.count) + name
                if let old = original.fields[name], let copied = copy.fields[name] {
                    content += try WireFormat.restoring(old, copiedAs: copied, in: value)
                } else {
                    content += value
                }
            }
            return WireBytes.wrap(Tag.record, content)
        }
        guard bytes[0] == Tag.list, original.elements.count == copy.elements.count else { return bytes }
        // Two copies of a set may have the same elements in another order.
        let exact = Set(original.elements)
        if copy.elements.allSatisfy(exact.contains) { return bytes }
        let originals = Dictionary(zip(copy.elements, original.elements)) { first, _ in first }
        for (index, element) in elements.enumerated() {
            if elements.count == copy.elements.count {
                content += try WireFormat.restoring(
                    original.elements[index],
                    copiedAs: copy.elements[index],
                    in: element
                )
            } else {
                content += originals[element] ?? element
            }
        }
        return WireBytes.wrap(Tag.list, content)
    }
}
