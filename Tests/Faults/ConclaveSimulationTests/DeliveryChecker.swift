/// Checks that messages between each pair of actors arrive once and in order, or become dead letters.
///
/// Call `sent` for each message, put its number into the message, and call `received` at the other side. Use a checker
/// in one simulation only, on its thread.
struct DeliveryChecker: Sendable {
    private struct Pair: Hashable, Comparable {
        var sender: Int
        var receiver: Int

        static func < (left: Pair, right: Pair) -> Bool {
            (left.sender, left.receiver) < (right.sender, right.receiver)
        }
    }

    private struct Progress {
        var sent = 0
        var received = 0
    }

    private var pairs: [Pair: Progress] = [:]

    /// The number of the next message from `sender` to `receiver`, starting at 0.
    mutating func sent(from sender: Int, to receiver: Int) -> Int {
        let pair = Pair(sender: sender, receiver: receiver)
        pairs[pair, default: Progress()].sent += 1
        return pairs[pair, default: Progress()].sent - 1
    }

    /// Records that a message arrived. Returns nil, or a description of the violation.
    mutating func received(_ number: Int, from sender: Int, by receiver: Int) -> String? {
        let pair = Pair(sender: sender, receiver: receiver)
        let progress = pairs[pair] ?? Progress()
        let what = "message \(number) from actor \(sender) to actor \(receiver)"
        if number >= progress.sent { return "\(what) was never sent" }
        if number < progress.received { return "\(what) arrived twice, or after one that was sent later" }
        if number > progress.received { return "\(what) arrived before message \(progress.received)" }
        pairs[pair]?.received += 1
        return nil
    }

    /// Call this when no message is in transit. Returns nil, or how many messages are missing.
    ///
    /// - Parameter deadLetters: the number of dead letters, which are not missing.
    func missing(deadLetters: Int = 0) -> String? {
        let lost = pairs.filter { $0.value.received < $0.value.sent }.sorted { $0.key < $1.key }
        let count = lost.reduce(0) { $0 + $1.value.sent - $1.value.received }
        guard count != deadLetters else { return nil }
        let first = lost.first.map { " first from actor \($0.key.sender) to actor \($0.key.receiver)" } ?? ""
        return "\(count) messages did not arrive, \(deadLetters) are dead letters;\(first)"
    }
}
