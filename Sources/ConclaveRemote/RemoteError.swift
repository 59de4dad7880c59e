/// An error from another server, or a message that could not travel.
///
/// An error's own type does not travel, because the other server may run another build.
public struct RemoteError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The name of the original error's type, without its module.
    public let typeName: String
    /// The original error's description.
    public let text: String

    /// For tests of code that handles this error.
    public init(typeName: String, text: String) {
        self.typeName = typeName
        self.text = text
    }

    /// The type's name and the text.
    public var description: String { "\(typeName): \(text)" }
}
