import ConclaveText
package import RaftCore

/// A flat, one-line JSON object. Unlike `JSONEncoder`, keeps member order, so readers see the event name first.
package struct JSONLine {
    private var members: [String] = []

    package init() {}

    package mutating func add(_ name: String, _ value: String) { members.append("\"\(name)\":\(value.jsonQuoted)") }
    package mutating func add(_ name: String, _ value: some FixedWidthInteger) {
        members.append("\"\(name)\":\(value)")
    }
    package mutating func add(_ name: String, _ value: Bool) { members.append("\"\(name)\":\(value)") }
    /// In seconds, rounded down to milliseconds.
    package mutating func add(_ name: String, seconds value: Duration) {
        members.append("\"\(name)\":\(value.secondsText)")
    }

    /// The first members of each line about a server.
    package mutating func begin(_ event: String, of id: NodeID) {
        add("event", event)
        add("id", id.rawValue)
    }

    package mutating func addPorts(client: UInt16, peer: UInt16) {
        add("clientPort", client)
        add("peerPort", peer)
    }

    package mutating func addEntries(_ entries: ClosedRange<LogIndex>) {
        add("firstEntry", entries.lowerBound.rawValue)
        add("lastEntry", entries.upperBound.rawValue)
    }

    package var text: String { "{" + members.joined(separator: ",") + "}" }
}
