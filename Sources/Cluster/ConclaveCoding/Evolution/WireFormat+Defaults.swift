// Gives a stored value the fields that it lacks.

extension WireFormat {
    /// The path of the field whose absence caused `error`, or nil for any other error.
    static func missingField(in error: any Error) -> [[UInt8]]? {
        guard case DecodingError.keyNotFound(let key, let context)? = (error as? CodingFailure)?.underlying else {
            return nil
        }
        return (context.codingPath + [key]).map { Array($0.stringValue.utf8) }
    }

    /// Adds the field at `path` in `defaults`. Returns nil if `defaults` has no such field, as inside a list.
    static func adding(_ path: [[UInt8]], from defaults: [UInt8], to bytes: [UInt8]) -> [UInt8]? {
        try? bytes.withUnsafeBytes { bytes in
            try defaults.withUnsafeBytes { defaults in
                try WireBytes(checking: bytes).adding(path[...], at: 0, from: WireBytes(checking: defaults), at: 0)
            }
        }
    }
}

extension WireBytes {
    /// The record at `offset`, with the field at `path` from the other record.
    fileprivate func adding(_ path: ArraySlice<[UInt8]>, at offset: Int, from other: WireBytes, at otherOffset: Int)
        -> [UInt8]?
    {
        guard let name = path.first, self[offset] == Tag.record, other[otherOffset] == Tag.record,
            let source = other.value(named: name, at: otherOffset)
        else { return nil }
        let value: [UInt8]?
        if let own = self.value(named: name, at: offset) {
            value = adding(path.dropFirst(), at: own, from: other, at: source)
        } else {
            value = path.count == 1 ? Array(other[source..<other.end(at: source)]) : nil
        }
        guard let value else { return nil }
        var fields: [UInt8] = []
        Record(at: offset, in: self).forEachField(in: self) { field in
            guard !self[field.name].elementsEqual(name) else { return }
            fields += Self.length(field.name.count) + self[Int(field.nameStart)..<end(at: Int(field.value))]
        }
        fields += Self.length(name.count) + name + value
        return Self.wrap(Tag.record, fields)
    }
}
