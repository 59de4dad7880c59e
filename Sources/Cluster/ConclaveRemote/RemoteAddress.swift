package import RaftCore

/// Where an actor lives. Plain data, which may be stored and sent to any server.
package struct RemoteAddress: Hashable, Codable, Sendable {
    private let serverNumber: UInt64
    /// Chosen at random when the server starts, so that a restarted process is a new one.
    package let process: UInt64
    /// The actor's number in that process. It is never used again.
    package let export: UInt64
    /// The actor's path in its own system, for people.
    package let path: String
    /// How many messages of `sendWhenRoom` one server may have waiting for the actor. 0 if they never wait there.
    var credits = 0
    /// Whether `offer` uses these credits too. It does not if a full mailbox must fail its actor.
    var offerWaits = false

    /// Set in the export number of a mapped reference.
    static let mappedBit: UInt64 = 1 << 48

    package var server: NodeID { NodeID(serverNumber) }

    /// Whether this is a mapped reference whose server issues `Weight`, and knows the latest mapping of a name.
    package var isMapped: Bool { export & Self.mappedBit != 0 }

    package init(server: NodeID, process: UInt64, export: UInt64, path: String = "") {
        serverNumber = server.rawValue
        self.process = process
        self.export = export
        self.path = path
    }

    private enum CodingKeys: String, CodingKey {
        case serverNumber = "server"
        case process, export, path
        case credits = "places"
        case offerWaits
    }
}

extension RemoteAddress {
    var bytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(32 + path.utf8.count)
        write(to: &bytes)
        return bytes
    }

    func write(to bytes: inout [UInt8]) {
        bytes.append(varint: serverNumber)
        bytes.append(varint: process)
        bytes.append(varint: export)
        bytes.append(text: path)
        bytes.append(varint: UInt64(max(credits, 0)))
        bytes.append(offerWaits ? 1 : 0)
    }

    init(from reader: inout RecordReader) throws(AssociationEnd) {
        serverNumber = try reader.varint()
        process = try reader.varint()
        export = try reader.varint()
        path = try reader.text()
        credits = try reader.size(atMost: .max)
        offerWaits = try reader.size(atMost: 1) == 1
    }
}
