/// Why received bytes are not valid RESP. The stream cannot be parsed further, so the connection must be closed.
package enum RESPError: Error, Hashable, Sendable {
    /// An array length that is not a number or is above `RESPLimits.arrayCount`.
    case invalidMultibulkLength
    /// A bulk length that is not a number, is negative, or is above `RESPLimits.bulkSizeBytes`.
    case invalidBulkLength
    /// An argument of a command that does not start with `$`.
    case expectedBulk(got: UInt8)
    case unterminatedBulk
    /// A line longer than `RESPLimits.lineSizeBytes`.
    case tooBigInlineRequest
    /// A quote in an inline command that does not close, or closes in the middle of a word.
    case unbalancedQuotes
    /// A command or a reply longer than `RESPLimits.totalSizeBytes`.
    case tooBigRequest
    /// More arguments than `RESPLimits.unauthenticatedArrayCount`.
    case unauthenticatedMultibulkLength
    /// A command longer than `RESPLimits.unauthenticatedSizeBytes`.
    case unauthenticatedBulkLength
    case unknownType(UInt8)
    /// The line of a reply does not fit its type.
    case invalidLine
    /// A reply that is nested deeper than `RESPLimits.depth`.
    case tooDeep

    /// The error text, which matches Redis 7 wherever Redis has the same error.
    package var message: String {
        switch self {
        case .invalidMultibulkLength: "Protocol error: invalid multibulk length"
        case .invalidBulkLength: "Protocol error: invalid bulk length"
        case .expectedBulk(let got): "Protocol error: expected '$', got '\(Self.printable(got))'"
        case .unterminatedBulk: "Protocol error: expected CRLF after bulk string"
        case .tooBigInlineRequest: "Protocol error: too big inline request"
        case .unbalancedQuotes: "Protocol error: unbalanced quotes in request"
        case .tooBigRequest: "Protocol error: too big request"
        case .unauthenticatedMultibulkLength: "Protocol error: unauthenticated multibulk length"
        case .unauthenticatedBulkLength: "Protocol error: unauthenticated bulk length"
        case .unknownType(let byte): "Protocol error: unknown reply type '\(Self.printable(byte))'"
        case .invalidLine: "Protocol error: invalid line in reply"
        case .tooDeep: "Protocol error: reply nests too deep"
        }
    }

    /// The reply that a server sends before it closes the connection.
    package var reply: RESPReply { .error("ERR", message) }

    private static func printable(_ byte: UInt8) -> String {
        (0x20..<0x7F).contains(byte) ? String(UnicodeScalar(byte)) : " "
    }
}
