internal import ConclaveActorSimulation
internal import ConclaveKeyValue

/// A simulated client with one subscription. Checks each message that it gets.
struct StoreSubscriber: Sendable {
    private var connection: StoreConnection
    private let watch: SharedStoreChecker
    /// SUBSCRIBE or PSUBSCRIBE.
    private let command: [String]
    private var model: SubscriptionModel

    /// Subscribes to a pattern, or to a channel and the expiry of a key. Returns nil if that fails.
    init?(_ connection: StoreConnection, _ watch: SharedStoreChecker, _ random: inout SimulationRandom) async {
        var connection = connection
        var channels = StoreCall.channels
        if Bool.random(using: &random) { _ = await connection.ask(["HELLO", "3"]) }
        if Bool.random(using: &random) {
            command = ["PSUBSCRIBE", "news-*"]
        } else {
            guard await connection.ask(["CONFIG", "SET", "notify-keyspace-events", "Kx"]) == .ok else {
                connection.close()
                return nil
            }
            channels = [channels[0], KeyModel.channel(of: StoreCall.Key.shared[0])]
            command = ["SUBSCRIBE"] + channels
        }
        let first = watch.with { $0.keys.messages.count }
        guard let reply = await connection.ask(command), reply.errorCode == nil else {
            connection.close()
            return nil
        }
        model = SubscriptionModel(channels: channels, start: first...watch.with { $0.keys.messages.count })
        self.connection = connection
        self.watch = watch
        for _ in command.dropFirst(2) { _ = await self.connection.receive() }
    }

    /// Takes messages until `time`, or until the server closes the connection.
    mutating func listen(until time: Duration) async {
        while let reply = await connection.receive(until: time) {
            if !take(reply) {
                watch.check { _ in "subscriptions: a subscriber got \(reply.brief), which is no message" }
            }
        }
    }

    /// Repeats the subscription, whose confirmation must follow all earlier messages. Then closes the connection.
    mutating func leave() async {
        let count = watch.with { $0.keys.messages.count }
        await connection.send([command])
        while let reply = await connection.receive() {
            if take(reply) { continue }
            if reply.errorCode == nil { watch.check { model.checkComplete(upTo: count, of: $0.keys.messages) } }
            connection.close()
        }
    }

    /// A violation if the client is connected and lacks a message of the log.
    var missingMessage: String? {
        guard connection.isOpen else { return nil }
        return watch.with { model.checkComplete(upTo: $0.keys.messages.count, of: $0.keys.messages) }
    }

    /// Returns false if the reply is not a message.
    private mutating func take(_ reply: RESPReply) -> Bool {
        var words: [String] = []
        switch reply {
        case .array(let parts), .push(let parts): for case .bulk(let word) in parts { words.append(word.text) }
        default: break
        }
        guard words.count >= 3, words[0] == "message" || words[0] == "pmessage" else { return false }
        let message = KeyModel.Message(channel: words[words.count - 2], payload: words[words.count - 1])
        watch.check { model.received(message, of: $0.keys.messages) }
        return true
    }
}
