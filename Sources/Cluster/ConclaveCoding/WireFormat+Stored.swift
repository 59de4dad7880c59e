// What stored values need beyond their type's own coding.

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

    /// The value as JSON. Bytes become a list, and numbers that JSON lacks become strings such as "nan".
    ///
    /// `quote` makes a JSON string. Throws a ``CodingFailure``.
    package static func json(_ bytes: [UInt8], quote: (String) -> String) throws -> String {
        try bytes.withUnsafeBytes { try WireBytes(checking: $0).json(at: 0, path: [], dates: nil, quote) }
    }

    /// Where a value has a `Date`, which its bytes do not show.
    package struct DatePlace: Hashable, Sendable {
        /// The names of the fields that lead to it. Lists add none.
        let path: [String]
        let seconds: Double

        package init(path: [String], seconds: Double) {
            self.path = path
            self.seconds = seconds
        }
    }

    /// Like `json`, but a `Decimal` is a number, and each of `dates` is its text.
    package static func readableJSON(_ bytes: [UInt8], dates: [DatePlace: String], quote: (String) -> String) throws
        -> String
    {
        try bytes.withUnsafeBytes { try WireBytes(checking: $0).json(at: 0, path: [], dates: dates, quote) }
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

    /// With `dates`, the JSON is that of `readableJSON`.
    fileprivate func json(
        at offset: Int,
        path: [String],
        dates: [WireFormat.DatePlace: String]?,
        _ quote: (String) -> String
    ) throws -> String {
        func scalar<T: Decodable>(_ type: T.Type) throws -> T {
            try WireFormat.decode(type, from: self[offset..<end(at: offset)], context: nil)
        }
        switch self[offset] {
        case ..<Tag.negative: return "\(try scalar(UInt128.self))"
        case ..<Tag.null: return "\(try scalar(Int128.self))"
        case Tag.null: return "null"
        case Tag.no, Tag.yes: return "\(try scalar(Bool.self))"
        case Tag.float, Tag.double:
            let number = try scalar(Double.self)
            if let date = dates?[.init(path: path, seconds: number)] { return quote(date) }
            let text = self[offset] == Tag.float ? "\(Float(number))" : "\(number)"
            return number.isFinite ? text : quote(text)
        case Tag.string: return quote(try scalar(String.self))
        case Tag.bytes: return "[" + self[content(at: offset)].map { "\($0)" }.joined(separator: ",") + "]"
        case Tag.list:
            var cursor = content(at: offset).lowerBound
            var values = [String]()
            while cursor < end(at: offset) {
                values.append(try json(at: cursor, path: path, dates: dates, quote))
                cursor = end(at: cursor)
            }
            return "[" + values.joined(separator: ",") + "]"
        default:
            if dates != nil, let decimal = WireValue(at: offset, in: self).decimal {
                // JSON has no such number.
                return decimal.description == "NaN" ? quote("nan") : decimal.description
            }
            var fields: [Field] = []
            Record(at: offset, in: self).forEachField(in: self) { field in
                // A nil payload is written only to be counted.
                let isPlaceholder =
                    self[Int(field.value)] == Tag.null && Payloads.position(named: self[field.name]) != nil
                if !isPlaceholder { fields.append(field) }
            }
            let members = try fields.map { field in
                let name = name(of: field)
                let inner = dates?.isEmpty == false ? path + [name] : []
                return try quote(name) + ":" + json(at: Int(field.value), path: inner, dates: dates, quote)
            }
            return "{" + members.joined(separator: ",") + "}"
        }
    }
}
