import ConclaveCluster
import Foundation

/// An order of 1.1 KB as JSON.
struct Order: DurableBehavior {
    enum Message: Codable { case place(Int, Reply<Int>), change(Reply<Int>) }
    enum Step: String, Codable { case packing, delivered }
    struct Line: Codable { var product: String, title: String, count: Int, price: Decimal, added: Date }
    struct Address: Codable { var name = "", street = "", city = "", postcode = "", country = "" }

    static let kind = "order"
    static let version = Int(ProcessInfo.processInfo.environment["ORDER_VERSION"] ?? "") ?? 0

    var customer = ""
    var placed = Date(timeIntervalSince1970: 0)
    var step = Step.packing
    var address = Address()
    var changes = 0
    var lines: [Line] = []

    init() {}

    init(number: Int) {
        customer = "customer-\(100_000 + number * 7919 % 50_000)@example.com"
        placed = Date(timeIntervalSince1970: 1.5e9 + 100 * Double(number))
        step = .delivered
        address = Address(
            name: "Firstname Lastname",
            street: "\(number % 900) Long Example Street",
            city: "Exampleton",
            postcode: "12345",
            country: "NL"
        )
        lines = (0..<7).map { line in
            let product = 1000 + (number + 131 * line) % 9000
            return Line(
                product: "product-\(product)",
                title: "A lamp of brushed steel with a shade, no. \(product)",
                count: 1,
                price: Decimal(sign: .plus, exponent: -2, significand: Decimal(product)),
                added: placed
            )
        }
    }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        switch message {
        case .place(let number, let reply):
            self = Order(number: number)
            reply(number)
        case .change(let reply):
            changes += 1
            lines[changes % lines.count].count += 1
            if changes.isMultiple(of: 4) { step = step == .packing ? .delivered : .packing }
            reply(changes)
        }
    }
}
