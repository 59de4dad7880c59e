/// The reply to one command, independent of the protocol version.
package enum RESPReply: Hashable, Sendable {
    /// A short text without line ends, such as `OK`.
    case simple(String)
    /// An error. Clients compare its code; its message is for people.
    case failure(ReplyError)
    case integer(Int64)
    case bulk(Bytes)
    /// No value. In RESP2 a bulk of length -1.
    case null
    /// No list. In RESP2 an array of length -1. `RESPReplyParser` returns it as `null`.
    case nullArray
    case array([RESPReply])
    /// Pairs in the given order. In RESP2 an array of twice the length.
    case map([Pair])
    /// In RESP2 an array.
    case set([RESPReply])
    /// In RESP2 the integer 1 or 0.
    case boolean(Bool)
    /// In RESP2 a bulk.
    case double(Double)
    /// A text with its format in three letters, such as `txt`. In RESP2 a bulk.
    case verbatim(format: String, text: Bytes)
    /// A message that the server sends without a request. In RESP2 an array.
    case push([RESPReply])

    package struct Pair: Hashable, Sendable {
        package var key: RESPReply
        package var value: RESPReply

        package init(_ key: RESPReply, _ value: RESPReply) {
            self.key = key
            self.value = value
        }
    }

    package static let ok = RESPReply.simple("OK")

    package static func error(_ code: String, _ message: String) -> RESPReply {
        .failure(ReplyError(code: code, message: message))
    }

    package static func bulk(text: String) -> RESPReply { .bulk(Bytes(text: text)) }

    static func count(_ number: Int) -> RESPReply { .integer(Int64(number)) }

    /// A map of the fields that are not nil.
    static func fields(_ fields: KeyValuePairs<String, RESPReply?>) -> RESPReply {
        .map(fields.compactMap { name, value in value.map { Pair(.bulk(text: name), $0) } })
    }
}

package struct ReplyError: Error, Hashable, Sendable {
    /// One word that clients compare: `ERR`, `WRONGPASS`, `NOLEADER`.
    package var code: String
    /// Human-readable text. Line ends are written as spaces.
    package var message: String

    package init(code: String = "ERR", message: String) {
        self.code = code
        self.message = message
    }
}

/// The protocol version of a connection. It starts with RESP2; HELLO changes it.
package enum RESPVersion: Int, Hashable, Sendable {
    case two = 2
    case three = 3
}
