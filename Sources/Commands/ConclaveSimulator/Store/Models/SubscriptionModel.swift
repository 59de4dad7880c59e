/// The model of a subscription: it starts between SUBSCRIBE and its confirmation. From there on, the client gets each
/// message of its channels once, in the order of the log.
struct SubscriptionModel {
    private let channels: [String]
    /// The places in the log's messages that the client may have reached. Never empty.
    private var places: Set<Int>

    /// `start` spans the numbers of messages in the log when the client sent SUBSCRIBE, and when it had the reply.
    init(channels: [String], start: ClosedRange<Int>) {
        self.channels = channels
        places = Set(start)
    }

    mutating func received(_ message: KeyModel.Message, of log: [KeyModel.Message]) -> String? {
        let reached = places.compactMap { next(from: $0, in: log) }.filter { log[$0] == message }.map { $0 + 1 }
        guard !reached.isEmpty else {
            let due = places.max().flatMap { next(from: $0, in: log) }.map { "'\(log[$0].payload)'" } ?? "no message"
            return "subscriptions: a subscriber got '\(message.payload)' on \(message.channel) when \(due) was due"
        }
        places = Set(reached)
        return nil
    }

    /// Requires that the client has all of its messages among the first `count`.
    func checkComplete(upTo count: Int, of log: [KeyModel.Message]) -> String? {
        guard let missing = places.max().flatMap({ next(from: $0, in: log) }), missing < count else { return nil }
        return "subscriptions: a subscriber is still connected, but never got '\(log[missing].payload)'"
    }

    private func next(from place: Int, in log: [KeyModel.Message]) -> Int? {
        log[place...].firstIndex { channels.contains($0.channel) }
    }
}
