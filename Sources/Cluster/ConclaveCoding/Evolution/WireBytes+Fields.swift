extension WireFormat {
    /// The outermost fields in which two values differ, apart from the order of sets. Sorted.
    package static func fields<Value: Encodable>(differingIn first: Value, _ second: Value) throws -> [String] {
        func digests(_ value: Value) throws -> [String: UInt64] {
            try bytes(of: value, for: .digest).withUnsafeBytes { bytes in
                let input = WireBytes(checked: bytes)
                guard input[0] == Tag.record else { return ["self": input.contentDigest(at: 0)] }
                var digests: [String: UInt64] = [:]
                input.forEachWrittenField(at: 0) {
                    digests[input.name(of: $0)] = input.contentDigest(at: Int($0.value))
                }
                return digests
            }
        }
        let one = try digests(first)
        let other = try digests(second)
        return Set(one.keys).union(other.keys).filter { one[$0] != other[$0] }.sorted()
    }
}

extension WireBytes {
    /// A field at any depth. The entries of a dictionary are no fields.
    struct NestedField {
        /// Such as `items.note`.
        let name: String
        let offset: Int
        let path: UInt64
        /// The path of its record.
        let parent: UInt64
        /// Whether it is the only field of its record, and a record itself, as an enum's case is.
        let mayBeCase: Bool
    }

    /// A digest of the names of all fields at every depth, in any order.
    func digestOfNames(at offset: Int = 0) -> UInt64 {
        var sum: UInt64 = 0
        if self[offset] == Tag.list {
            forEachElement(at: offset) { sum &+= digestOfNames(at: $0) }
        } else if self[offset] == Tag.record {
            Record(at: offset, in: self).forEachField(in: self) { field in
                sum &+= Digest.join(Digest.of(self[field.name]), digestOfNames(at: Int(field.value)))
            }
        }
        return sum
    }

    /// - Parameter dictionaries: The paths of the records whose names are data.
    func nestedFields(dictionaries: Set<UInt64>) -> [NestedField] {
        var fields: [NestedField] = []
        func collect(_ offset: Int, _ path: UInt64, _ prefix: String) {
            let isDictionary = dictionaries.contains(path)
            let children = children(at: offset, isDictionary: isDictionary)
            for child in children {
                guard let field = child.field, !isDictionary else {
                    collect(child.offset, Digest.join(path, Digest.element), prefix)
                    continue
                }
                let nested = NestedField(
                    name: prefix + name(of: field),
                    offset: child.offset,
                    path: Digest.join(path, child.name),
                    parent: path,
                    mayBeCase: children.count == 1 && self[child.offset] == Tag.record
                )
                fields.append(nested)
                // The cut bounds the memory for long names in deep records.
                collect(child.offset, nested.path, String(decoding: nested.name.utf8.prefix(1024), as: UTF8.self) + ".")
            }
        }
        collect(0, Digest.root, "")
        return fields
    }
}
