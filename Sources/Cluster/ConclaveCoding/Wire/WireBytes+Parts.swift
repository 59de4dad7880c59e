// Takes lists and records apart, and puts them together.
extension WireBytes {
    /// A field that counts, or an element.
    struct Child {
        let offset: Int
        /// Nil for an element.
        let field: WireBytes.Field?
        /// The digest of the name, or the position.
        let name: UInt64
    }

    /// The elements of a list, or the fields that count of a record. Other values have none.
    func children(at offset: Int, isDictionary: Bool) -> [Child] {
        var children: [Child] = []
        if self[offset] == Tag.list {
            forEachElement(at: offset) {
                children.append(
                    Child(offset: $0, field: nil, name: Digest.element + 1 + UInt64(children.count))
                )
            }
        } else if self[offset] == Tag.record {
            children.reserveCapacity(8)
            let payloads = isDictionary ? 0 : Payloads.scan(offset, in: self).written
            Record(at: offset, in: self).forEachField(in: self) { field in
                let name = Digest.name(self[field.name], payloads: payloads)
                children.append(Child(offset: Int(field.value), field: field, name: name))
            }
        }
        return children
    }

    func value(named name: [UInt8], at offset: Int) -> Int? {
        name.withUnsafeBytes { Record(at: offset, in: self).find($0, in: self) }
    }

    /// A list, record or bytes with this content.
    static func wrap(_ tag: UInt8, _ content: [UInt8]) -> [UInt8] { [tag] + length(content.count) + content }

    static func length(_ count: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        Draft.writeLength(count) { bytes.append($0) }
        return bytes
    }
}
