/// What a server asks of the shop's partners.
enum PartnerCall: Codable {
    case charge(order: String, key: String)
    case ship(order: String, key: String)
    case refund(key: String)
}

enum PartnerAnswer: Codable {
    case done
    /// Repeating the call will not help.
    case refused(String)
    /// The call may or may not have had its effect.
    case unavailable
}

/// The records of the payment service and the carrier. They know a call that is repeated only by its key.
struct Books {
    /// The order of each key that was charged.
    private var charges: [String: String] = [:]
    private var refundedKeys: Set<String> = []
    private var shipments: [String: String] = [:]
    private(set) var chargeCalls = 0

    var chargeCount: Int { charges.count }
    var refundCount: Int { refundedKeys.count { charges[$0] != nil } }

    /// Orders are numbers. The service declines each seventh card, and the carrier refuses each fifth address.
    mutating func handle(_ call: PartnerCall) -> PartnerAnswer {
        switch call {
        case .charge(let order, let key):
            chargeCalls += 1
            guard Int(order)?.isMultiple(of: 7) != true else { return .refused("the card is declined") }
            charges[key] = order
        case .ship(let order, let key):
            guard Int(order)?.isMultiple(of: 5) != true else { return .refused("no such address") }
            shipments[key] = order
        case .refund(let key): refundedKeys.insert(key)
        }
        return .done
    }

    /// How often an order was charged, how many of these charges remain, and how often it was shipped.
    func record(of order: String) -> (charged: Int, paid: Int, shipped: Int) {
        let keys = charges.filter { $0.value == order }.keys
        return (keys.count, keys.count { !refundedKeys.contains($0) }, shipments.values.count { $0 == order })
    }
}
