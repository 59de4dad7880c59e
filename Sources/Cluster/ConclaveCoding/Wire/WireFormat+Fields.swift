import ConclaveBytes

// Puts encoded values together and takes them apart, without their types.
extension WireFormat {
    /// A record of these encoded values.
    package static func record(_ fields: KeyValuePairs<String, [UInt8]?>) -> [UInt8] {
        var content: [UInt8] = []
        for case (let name, let value?) in fields {
            Varint.write(UInt64(name.utf8.count)) { content.append($0) }
            content += name.utf8
            content += value
        }
        var bytes = [Tag.record]
        Varint.write(UInt64(content.count)) { bytes.append($0) }
        return bytes + content
    }

    /// The encoded value that these names of fields lead to. Nil if a field is missing, or if `bytes` are malformed.
    package static func field(_ path: [String], in bytes: [UInt8]) -> [UInt8]? {
        bytes.withUnsafeBytes { bytes in
            guard let input = try? WireBytes(checking: bytes) else { return nil }
            var offset = 0
            for name in path {
                guard input[offset] == Tag.record,
                    let found = Array(name.utf8).withUnsafeBytes({ Record(at: offset, in: input).find($0, in: input) })
                else { return nil }
                offset = found
            }
            return Array(input[offset..<input.end(at: offset)])
        }
    }
}
