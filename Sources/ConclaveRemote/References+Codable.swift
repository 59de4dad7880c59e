public import Conclave

extension ActorRef: Codable where Message: Codable {
    /// Reads a reference from a message of another server.
    public init(from decoder: any Decoder) throws { throw RemoteError(typeName: "ActorRef", text: "cannot travel") }

    /// Writes the reference into a message for another server.
    public func encode(to encoder: any Encoder) throws {
        throw RemoteError(typeName: "ActorRef", text: "cannot travel")
    }
}

extension Reply: Codable where Value: Codable {
    /// Reads a reply from a message of another server.
    public init(from decoder: any Decoder) throws { throw RemoteError(typeName: "Reply", text: "cannot travel") }

    /// Writes the reply into a message for another server.
    public func encode(to encoder: any Encoder) throws { throw RemoteError(typeName: "Reply", text: "cannot travel") }
}
