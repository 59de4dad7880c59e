// The actors of the demo. Nothing in them depends on where they run.

import ConclaveCluster

/// The singleton. Its count is in memory, so a new instance starts at zero.
struct Counter: Behavior {
    enum Message: Codable, Sendable { case increment(Reply<Count>) }

    struct Count: Codable, Sendable {
        let server: UInt64
        let token: UInt64
        var value = 0
    }

    var count: Count

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        guard case .increment(let reply) = message else { return }
        count.value += 1
        reply(count)
    }
}

/// A member of the chat. Each server has one.
struct Listener: Behavior {
    struct Line: Codable, Sendable {
        let text: String
        /// A reference travels like any other value. Each listener sends it the number of its server.
        let receipts: ActorRef<UInt64>
    }

    let server: NodeID
    var lastText = ""

    mutating func receive(_ line: consuming Line, _ context: borrowing Context<Line>) {
        if line.text != lastText { show("\(server) hears \"\(line.text)\"") }
        lastText = line.text
        line.receipts.send(server.rawValue)
    }
}
