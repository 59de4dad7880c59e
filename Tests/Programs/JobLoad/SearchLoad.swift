import ConclaveInspector
import Foundation

// The benchmark of a filter: many orders, writes to them, and an inspector.
extension JobRates {
    /// Nil for another command.
    func search(_ command: String, _ numbers: [Int]) async throws -> Figures? {
        switch (command, numbers.count) {
        case ("inspect-orders", 0):
            _ = try cluster.host(Order.self)
            let password = ProcessInfo.processInfo.environment["INSPECTOR_PASSWORD"].map { Secret($0) }
            let inspector = try Inspector.start(
                on: .loopback(port: 0),
                in: cluster.system,
                cluster: cluster,
                password: password
            )
            return ["port": Double(inspector.address.port)]
        case ("place-orders", 2):
            let orders = try cluster.host(Order.self)
            let count = try await sum(of: 256) { caller in
                let own = stride(from: numbers[0] + caller, to: numbers[1], by: 256)
                for number in own { _ = try await orders.ask("\(number)", timeout: Self.timeout) { $0 } }
                return own.underestimatedCount
            }
            return ["count": Double(count)]
        case ("write-orders", 3):
            return try await writeOrders(milliseconds: numbers[0], callers: numbers[1], keys: numbers[2])
        default: return nil
        }
    }

    private func writeOrders(milliseconds: Int, callers: Int, keys: Int) async throws -> Figures {
        let orders = try cluster.host(Order.self)
        return try await rate(milliseconds: milliseconds) { end in
            try await self.sum(of: callers) { _ in
                let first = Int.random(in: 0..<keys)
                var count = 0
                while Self.now < end {
                    _ = try await orders.ask("\((first + count) % keys)", timeout: Self.timeout) { $0 }
                    count += 1
                }
                return count
            }
        }
    }
}

/// One order in a thousand is charging.
private struct Order: DurableBehavior {
    static let kind = "order"
    enum Step: Codable { case charging, shipped }
    struct Address: Codable { var name = "A. Customer", street = "1 Long Street", city = "Springfield" }
    var step = Step.shipped
    var address = Address()
    var items = ["kettle", "teapot"]
    var placedAt = Date(timeIntervalSince1970: 0)
    var changes = 0

    mutating func receive(_ reply: consuming Reply<Done>, _ turn: inout Turn<Self>) {
        if changes == 0 { placedAt = turn.now }
        if turn.key.hasSuffix("999") { step = .charging }
        changes += 1
        reply()
    }
}
