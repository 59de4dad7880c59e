// Shows encoded values as JSON, without their types.

extension WireFormat {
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
