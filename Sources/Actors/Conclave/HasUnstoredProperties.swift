/// A `Codable` type that leaves some of its stored properties out of its encoding on purpose.
///
/// ```swift
/// struct Photo: Codable, HasUnstoredProperties {
///     static let unstoredProperties: Set<String> = ["thumbnail"]
///     enum CodingKeys: CodingKey { case pixels }
///     var pixels: [UInt8] = []
///     var thumbnail: [UInt8]?
/// }
/// ```
///
/// Conclave refuses to store a value, or to send it to another server, if its coding has no place for any other
/// property. Each `DurableBehavior` and `CodableStateMachine` already conforms, with an empty list.
public protocol HasUnstoredProperties: SendableMetatype {
    /// The properties that may be lost, such as caches and constants. Their values then come from `init(from:)`.
    ///
    /// A state or a message may also list the properties of the types that it contains, as in `Photo.thumbnail`.
    static var unstoredProperties: Set<String> { get }
}

/// Empty if the type has no list.
package func listedAsUnstored(by type: Any.Type) -> Set<String> {
    (type as? any HasUnstoredProperties.Type)?.unstoredProperties ?? []
}
