import ConclaveText

/// Why ``WireFormat`` could not encode or decode a value.
package struct CodingFailure: Error, CustomStringConvertible {
    package enum Kind: Sendable {
        /// The value exceeds the size limit.
        case tooLarge
        /// The value exceeds ``WireFormat/maximumDepth``.
        case tooDeep
        /// No build writes these bytes.
        case malformed
        /// The bytes hold a value, but not one of this type: a field is missing, a case is unknown, and so on.
        case mismatch
        /// The type's own code threw an error, or misused its coder.
        case refused
    }

    package let kind: Kind
    /// One printable line of at most 300 bytes.
    package let description: String
    /// The error that came out of the type's `encode(to:)` or `init(from:)`, if any. Its text is not escaped.
    package let underlying: (any Error)?

    init(_ kind: Kind, _ reason: String, at path: [any CodingKey] = [], underlying: (any Error)? = nil) {
        self.kind = kind
        self.underlying = underlying
        description = reason.printable(limitBytes: 160) + (path.isEmpty ? "" : " at \(Self.describe(path))")
    }

    static var tooDeep: CodingFailure {
        CodingFailure(.tooDeep, "the value is nested more than \(WireFormat.maximumDepth) levels deep")
    }

    static func tooLarge(limit: Int) -> CodingFailure {
        CodingFailure(.tooLarge, "the value is larger than \(limit) bytes")
    }

    static var finished: CodingFailure { CodingFailure(.refused, "a coder was used after its value was complete") }

    /// Wraps an error of a type's own code, or of the containers that it called.
    static func wrapping(_ error: any Error) -> CodingFailure {
        func mismatch(_ reason: String, _ context: DecodingError.Context) -> CodingFailure {
            CodingFailure(.mismatch, reason, at: context.codingPath, underlying: error)
        }
        switch error {
        case let error as CodingFailure:
            return error
        case DecodingError.keyNotFound(let key, let context):
            return mismatch("the field \"\(key.stringValue)\" is missing", context)
        case DecodingError.typeMismatch(_, let context), DecodingError.valueNotFound(_, let context),
            DecodingError.dataCorrupted(let context):
            return mismatch(context.debugDescription, context)
        case EncodingError.invalidValue(_, let context):
            return CodingFailure(.refused, context.debugDescription, at: context.codingPath, underlying: error)
        default:
            return CodingFailure(.refused, String(describing: error), underlying: error)
        }
    }

    /// The end of a path, in the form `items[2].name`.
    static func describe(_ path: [any CodingKey]) -> String {
        var text = path.count > 8 ? ".." : ""
        for key in path.suffix(8) {
            if let index = (key as? PathKey)?.intValue {
                text += "[\(index)]"
            } else {
                text += (text.isEmpty ? "" : ".") + String(decoding: key.stringValue.utf8.prefix(40), as: UTF8.self)
            }
        }
        return text.printable(limitBytes: 130)
    }
}
