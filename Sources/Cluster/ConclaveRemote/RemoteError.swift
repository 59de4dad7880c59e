/// An error from another server, or a message that could not travel.
///
/// `ClusterError` has an example.
///
/// The other server may run another build, so an error keeps its own type only if the program has declared that type
/// with `ActorClusterOptions.declareError(_:as:)` or `DurableBehavior.declaredErrors`.
public struct RemoteError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The name of the original error's type, without its module.
    public let typeName: String
    /// The original error's description.
    public let text: String
    /// The original error, if its server has declared the type. Not compared.
    package var original: EncodedError?

    /// For tests of code that handles this error.
    public init(typeName: String, text: String) {
        self.typeName = typeName
        self.text = text
    }

    /// The type's name and the text.
    public var description: String { "\(typeName): \(text)" }

    /// Compares the type's name and the text.
    public static func == (a: Self, b: Self) -> Bool { a.typeName == b.typeName && a.text == b.text }

    /// Hashes the type's name and the text.
    public func hash(into hasher: inout Hasher) {
        hasher.combine(typeName)
        hasher.combine(text)
    }
}
