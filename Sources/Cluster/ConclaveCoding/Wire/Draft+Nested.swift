// A nested container continues the value that its key already has, as with `JSONEncoder`.

extension Draft {
    /// The last field of each name, for all records up to a place in the draft.
    struct FieldIndex {
        struct Name: Hashable {
            let record: Int
            let bytes: [UInt8]
        }

        var parts: [Name: Int?] = [:]
        var nextPart = 1
        var nextByte = 0
    }

    /// The container that a record has under `name`. Adds it if the record has no such field, or only a nil.
    ///
    /// If the field is not a container of this kind, encoding fails.
    func nestedContainer(_ kind: Kind, in parent: Int, name: String) -> Int {
        var part = parts[parent].count == 0 || halt != nil ? nil : lastField(named: name, in: parent)
        // An optional, or another wrapper, stands for its content.
        while let wrapper = part, parts[wrapper].kind == .single,
            let content = (wrapper + 1..<parts.count).first(where: { isChild($0, of: wrapper) })
        {
            part = parts[content].kind == .run && bytes[Int(parts[content].start)] == Tag.null ? nil : content
        }
        if let found = part, parts[found].kind == .run { stop(.conflict) }
        let container = part.flatMap { parts[$0].kind == .run || parts[$0].kind == .dropped ? nil : $0 }
        let result = container ?? addValue(to: parent, name: name)
        open(result, as: kind)
        return result
    }

    private func isChild(_ part: Int, of parent: Int) -> Bool {
        parts[part].parent == parent && parts[part].kind != .dropped
    }

    private func lastField(named name: String, in record: Int) -> Int? {
        if parts.count - record <= 32 && parts[record].count <= 16 {
            var found: Int?
            for part in record + 1..<parts.count where parts[part].parent == record {
                forEachField(in: part, from: 0) {
                    if $0.count == name.utf8.count && $0.elementsEqual(name.utf8) { found = $1 }
                }
            }
            return found
        }
        // Each field is indexed once, so that many nested containers do not take quadratic time.
        var index = fieldIndex.take() ?? FieldIndex()
        for part in index.nextPart..<parts.count where parts[Int(parts[part].parent)].kind == .record {
            let record = Int(parts[part].parent)
            forEachField(in: part, from: index.nextByte) {
                index.parts.updateValue($1, forKey: FieldIndex.Name(record: record, bytes: Array($0)))
            }
        }
        // The last part may be a run that still grows.
        index.nextPart = parts.count - 1
        index.nextByte = bytes.count
        let found = index.parts[FieldIndex.Name(record: record, bytes: Array(name.utf8))]
        fieldIndex = index
        return found ?? nil
    }

    /// Calls `body` with each name in a child of a record from byte `start` on, and with the part unless it is nil.
    private func forEachField(in part: Int, from start: Int, _ body: (UnsafeRawBufferPointer, Int?) -> Void) {
        guard parts[part].kind != .dropped else { return }
        // SAFETY: the draft has written these names and scalars. The end of a `kept` array is computed, but not read.
        let input = WireBytes(checked: UnsafeRawBufferPointer(bytes.elements))
        let end = part + 1 < parts.count ? Int(parts[part + 1].start) : bytes.count
        var cursor = max(start, Int(parts[part].start))
        while cursor < end {
            let field = input.field(at: cursor)
            guard parts[part].kind == .run else { return body(input[field.name], part) }
            body(input[field.name], input[Int(field.value)] == Tag.null ? nil : part)
            cursor = input.end(at: Int(field.value))
        }
    }
}
