package import ConclaveNet

package enum ClientEvent: Sendable {
    case listener(ListenerEvent)
    /// HTTP arrived, so the connection was closed. The sender is a browser, perhaps directed by a hostile web page.
    case browserRefused(address: String)
    /// The client must wait for the first time, because the pipelines of all clients fill their limit.
    case paused(address: String)
    case evicted(address: String, EvictionReason)
}

/// The limit on memory for which a client is disconnected.
package enum EvictionReason: Hashable, Comparable, Sendable {
    /// The unfinished commands and transactions of all clients.
    case unfinishedInput
    /// The messages that wait for this subscriber.
    case ownMessages
    /// The messages that wait for all subscribers.
    case allMessages
}
