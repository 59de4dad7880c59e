/// A version of the protocol between servers.
///
/// A greeting states the range of versions that its sender speaks. Servers without a common version refuse each other.
///
/// To extend the protocol, raise the upper bound of `spoken`. Keep the version of the last release in the range, so
/// that servers can be upgraded one after the other. A link must then speak the newest common version.
package struct ProtocolVersion: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt16
    package init(rawValue: UInt16) { self.rawValue = rawValue }
    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    package var description: String { "\(rawValue)" }

    package static let spoken = ProtocolVersion(rawValue: 9)...ProtocolVersion(rawValue: 9)
}
