/// Limits of a RESP parser. Each announced length is checked before memory is allocated for it.
package struct RESPLimits: Hashable, Sendable {
    /// The longest bulk string, in bytes.
    package var bulkSizeBytes = 16 << 20
    /// Maximum elements per array, and arguments per command.
    package var arrayCount = 1_048_576
    /// The longest inline command, simple string or error, in bytes without the line end.
    package var lineSizeBytes = 64 << 10
    /// The longest command or reply, in bytes on the wire. Must be below 4 GiB.
    package var totalSizeBytes = 64 << 20
    /// How deep the arrays of a reply may be nested.
    package var depth = 32

    /// Maximum arguments per command before a client has authenticated.
    static let unauthenticatedArrayCount = 10
    /// The longest command before a client has authenticated, in bytes on the wire.
    static let unauthenticatedSizeBytes = 16 << 10

    package init() {}
}
