extension WireFormat {
    /// Encodes and decodes a value. Also returns whether the type has read all that it has written.
    package static func copy<T: Codable>(of value: T, context: AnyObject?) throws -> (copy: T, readsAll: Bool) {
        var bytes: [UInt8] = []
        try encode(value, into: &bytes, limit: .max, context: context)
        let log = ReadLog(findsPairs: false)
        let copy = try decode(T.self, from: bytes, context: context, log: log)
        return (copy, ValueScan(bytes, log).unread.allSatisfy { bytes[$0.offset] == Tag.null })
    }
}
