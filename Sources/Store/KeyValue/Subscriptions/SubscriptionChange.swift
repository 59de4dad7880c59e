/// SUBSCRIBE, UNSUBSCRIBE, PSUBSCRIBE or PUNSUBSCRIBE.
package struct SubscriptionChange: Hashable, Sendable {
    var subscribes: Bool
    var isPattern: Bool
    /// An empty list unsubscribes from everything.
    var names: [Bytes]

    /// The command's name, which starts each confirmation.
    var word: String { "\(isPattern ? "p" : "")\(subscribes ? "" : "un")subscribe" }
}

/// How many subscriptions a client has.
struct SubscriptionCounts: Hashable, Sendable {
    var channels = 0
    var patterns = 0

    var total: Int { channels + patterns }
}
