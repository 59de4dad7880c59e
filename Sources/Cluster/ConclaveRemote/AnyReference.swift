package import Conclave
import ConclaveBytes

/// A reference that travels without its message type. `RemoteNode.resolve` gives it one again.
package struct AnyReference: Codable, Sendable {
    package let handle: ActorHandle
    private let actor: any Encodable & Sendable

    package init<Message: Codable>(_ actor: ActorRef<Message>) {
        handle = ActorHandle(actor)
        self.actor = actor
    }

    package init(from decoder: any Decoder) throws { self.init(try ActorRef<Never>(from: decoder)) }

    package func encode(to encoder: any Encoder) throws { try actor.encode(to: encoder) }
}

extension AnyReference: FullyCoded {}

extension RemoteNode {
    /// Nil if the reference is a local one with another message type.
    package func resolve<Message: Codable>(_ reference: AnyReference, of type: Message.Type) -> ActorRef<Message>? {
        guard let outlet = reference.handle.outlet as? ProxyOutlet else { return reference.handle.reference(of: type) }
        // The first proxy keeps the original's weight until the second one exists.
        let typed = withExtendedLifetime(reference) { resolve(outlet.original.address, of: type) }
        if let mapping = reference.handle.remoteMapping { ActorHandle(typed).setRemoteMapping(mapping) }
        return typed
    }
}
