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
    var amount = 0
    var unit = "euro"
    var coupon = "none"
    var lines: [Line] = []

    mutating func receive(_ message: consuming CartMessage, _ turn: inout Turn<Self>) {
        guard case .add(let reply) = message else { return }
        if count == 0 { lines = [Line(item: turn.key)] }
        count += 1
        amount += 1
        reply(count)
    }
}

/// The new build raises the version, converts a field, and removes two.
struct NewCart: DurableBehavior, Sendable {
    struct Line: Codable { var item: String }

    static let kind = OldCart.kind
    static let version = 1
    static let removedFields: Set<String> = ["coupon", "lines.note"]

    var count = 0
    var amount = 0
    var unit = "cent"
    var lines: [Line] = []

    init() {}

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        count = try fields.decode(Int.self, forKey: .count)
        lines = try fields.decode([Line].self, forKey: .lines)
        amount = try fields.decode(Int.self, forKey: .amount)
        if try fields.decode(String.self, forKey: .unit) == "euro" { amount *= 100 }
    }

    mutating func receive(_ message: consuming CartMessage, _ turn: inout Turn<Self>) {
        guard case .add(let reply) = message else { return }
        if count == 0 { lines = [Line(item: turn.key)] }
        count += 1
        amount += 100
        reply(count)
    }
}
