/// The form of one value of a type. It finds signs of another type in stored bytes, without running the type's code.
///
/// It only selects the values that a check decodes. ``StoredForm`` decides whether a field is lost, and names it.
/// An outline does not look into lists or dictionaries, or into what is nil or another enum case in its own value.
package struct Outline: Sendable {
    private struct Node: Sendable {
        let tag: UInt8
        /// The fields, by the digests of their names. Nil unless the value is a record with fields, and no dictionary.
        var fields: [UInt64: Node]?
        var isEnumCase = false
    }

    private let root: Node
    /// The paths of fields that the type asks for and does not write, such as old names.
    private let absent: Set<UInt64>
    /// The names of the top record's fields that `compare` enters.
    private let entered: [[UInt8]]

    /// Encodes the value, and decodes it again. Nil if either fails.
    package init?<Value: Codable>(of value: Value) {
        var bytes: [UInt8] = []
        var listing: [UInt8] = []
        let log = ReadLog(findsPairs: false)
        guard (try? WireFormat.encode(value, into: &bytes, context: nil, for: .transport)) != nil,
            (try? WireFormat.encode(value, into: &listing, context: nil, for: .listingFields)) != nil,
            (try? WireFormat.decode(Value.self, from: bytes, context: nil, log: log)) != nil
        else { return nil }
        let scan = ValueScan(bytes, log)
        absent = Set(scan.absent)
        root = listing.withUnsafeBytes { Self.node(at: 0, Digest.root, WireBytes(checked: $0), scan.dictionaryPaths) }
        entered = listing.withUnsafeBytes { listing in
            let input = WireBytes(checked: listing)
            let records = input.children(at: 0, isDictionary: false).filter { input[$0.offset] == Tag.record }
            return records.compactMap { $0.field }.map { Array(input[$0.name]) }
        }
    }

    /// Whether a value has another type, or a record has an unknown field and lacks one that its writer did not know.
    ///
    /// A field that was only added, or only removed, is no conflict. Malformed bytes are one.
    package func conflicts(with stored: [UInt8]) -> Bool {
        stored.withUnsafeBytes { bytes in
            guard let input = try? WireBytes(checking: bytes, fields: entered) else { return true }
            return compare(root, at: 0, Digest.root, input)
        }
    }

    private func compare(_ node: Node, at offset: Int, _ path: UInt64, _ input: WireBytes) -> Bool {
        if node.tag == Tag.null || input[offset] == Tag.null { return false }
        if Tag.family(of: node.tag) != Tag.family(of: input[offset]) { return true }
        guard let fields = node.fields else { return false }
        let children = input.children(at: offset, isDictionary: false)
        var unknown: [UInt64] = []
        for child in children {
            let childPath = Digest.join(path, child.name)
            if let field = fields[child.name] {
                if compare(field, at: child.offset, childPath, input) { return true }
            } else if !absent.contains(childPath) {
                unknown.append(childPath)
            }
        }
        if unknown.isEmpty || (node.isEnumCase && Self.isEnumCase(children, input)) { return false }
        let note = WriterNote(in: input)
        let lacking = Set(fields.keys).subtracting(children.map(\.name))
        return !unknown.allSatisfy(note.isDerived) && lacking.contains { !note.isNil(Digest.join(path, $0)) }
    }

    private static func node(at offset: Int, _ path: UInt64, _ input: WireBytes, _ dictionaries: Set<UInt64>) -> Node {
        guard input[offset] == Tag.record, !dictionaries.contains(path) else { return Node(tag: input[offset]) }
        let children = input.children(at: offset, isDictionary: false)
        var fields: [UInt64: Node] = [:]
        for child in children {
            fields[child.name] = node(at: child.offset, Digest.join(path, child.name), input, dictionaries)
        }
        return Node(tag: Tag.record, fields: fields.isEmpty ? nil : fields, isEnumCase: isEnumCase(children, input))
    }

    private static func isEnumCase(_ children: [WireBytes.Child], _ input: WireBytes) -> Bool {
        children.count == 1 && input[children[0].offset] == Tag.record
    }
}
