import ConclaveCluster

/// A durable actor for the tests on real threads. It traps if its total overflows.
struct DurableSum: DurableBehavior {
    static let kind = "sum"
    enum Message: Codable {
        case add(Int, Reply<Int>)
        case ignore([UInt8])
    }
    var total = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        guard case .add(let amount, let reply) = message else { return }
        total += amount
        reply(total)
    }
}
