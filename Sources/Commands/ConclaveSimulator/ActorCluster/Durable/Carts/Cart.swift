import ConclaveCluster

enum CartMessage: Codable, Sendable {
    /// Adds one euro, and replies with the number of all additions.
    case add(Reply<Int>)
}

/// A cart in the old build.
struct OldCart: DurableBehavior {
    struct Line: Codable {
        var item: String
        var note = "fragile"
    }

    static let kind = "cart"

    var count = 0
    var euros = 0
    var lines: [Line] = []

    mutating func receive(_ message: consuming CartMessage, _ turn: inout Turn<Self>) {
        guard case .add(let reply) = message else { return }
        if count == 0 { lines = [Line(item: turn.key)] }
        count += 1
        euros += 1
        reply(count)
    }
}

/// The new build raises the version, converts a field, and removes a nested one.
struct NewCart: DurableBehavior, Sendable {
    struct Line: Codable { var item: String }

    private enum OldKeys: CodingKey { case euros }

    static let kind = OldCart.kind
    static let version = 1

    var count = 0
    var cents = 0
    var lines: [Line] = []

    init() {}

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        count = try fields.decode(Int.self, forKey: .count)
        lines = try fields.decode([Line].self, forKey: .lines)
        cents =
            try fields.decodeIfPresent(Int.self, forKey: .cents)
            ?? 100 * decoder.container(keyedBy: OldKeys.self).decode(Int.self, forKey: .euros)
    }

    mutating func receive(_ message: consuming CartMessage, _ turn: inout Turn<Self>) {
        guard case .add(let reply) = message else { return }
        if count == 0 { lines = [Line(item: turn.key)] }
        count += 1
        cents += 100
        reply(count)
    }
}
