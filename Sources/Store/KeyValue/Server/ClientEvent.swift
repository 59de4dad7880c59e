package import ConclaveNet

package enum ClientEvent: Sendable {
    case listener(ListenerEvent)
    /// HTTP arrived, so the connection was closed. The sender is a browser, perhaps directed by a hostile web page.
    case browserRefused(address: String)
}
