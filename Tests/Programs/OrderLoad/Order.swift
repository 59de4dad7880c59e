import ConclaveCluster
import Foundation

/// Not nested in `Order`, which would make it generic. Users' types seldom are, and generic coding costs more.
struct OrderLine: Codable { var product: String, count: Int, price: Decimal, added: Date }

/// A state with text, decimals and dates.
struct Order<Kind: OrderKind>: DurableBehavior, Sendable {
    enum Message: Codable {
        case fill(number: Int, lines: Int, Reply<Int>)
        case change(movesDate: Bool, Reply<Int>)
        case count(Reply<Int>)
        case read(Reply<Order>)
    }

    static var kind: String { "\(Kind.self)" }

    var customer = ""
    var placed = Date.distantPast
    var changes = 0
    var lines: [OrderLine] = []

    init() {}

    init(number: Int, lines count: Int) {
        customer = customerName(ofOrder: number)
        placed = Date(timeIntervalSince1970: 1.7e9 + Double(number))
        lines = (0..<count).map {
            OrderLine(product: "product-\($0)", count: 1, price: Decimal(1999 + $0) / 100, added: placed + Double($0))
        }
    }

    mutating func change(movesDate: Bool = false) -> Int {
        changes += 1
        lines[changes % lines.count].count += 1
        if movesDate { placed += 100 }
        return changes
    }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        switch message {
        case .fill(let number, let count, let reply):
            self = Order(number: number, lines: count)
            reply(count)
        case .change(let movesDate, let reply): reply(change(movesDate: movesDate))
        case .count, .read: break
        }
    }

    func receiveReadOnly(_ message: Message) -> Bool {
        switch message {
        case .count(let reply): reply(lines.count)
        case .read(let reply): reply(self)
        case .fill, .change: return false
        }
        return true
    }
}

/// Gives the same orders several kinds.
protocol OrderKind: Sendable {}

enum Plain: OrderKind {}
enum Indexed: OrderKind {}
enum Few: OrderKind {}
enum Many: OrderKind {}

/// Each thousand orders belong to 20 customers, in turn.
func customerName(ofOrder number: Int) -> String {
    "customer-\(100_000 + number / 1000 * 20 + number % 20)@example.com"
}
