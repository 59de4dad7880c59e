// The lists of the article "Reads and indexes".

import ConclaveCluster
import Foundation

struct OrderLists {
    let byCustomer: DurableIndex<Order>
    let byStep: DurableIndex<Order>

    init(on cluster: ActorCluster) throws {
        byCustomer = try cluster.index(Order.self, by: "customer", "placed")
        byStep = try cluster.index(Order.self, by: "step", "placed")
    }

    func latest(of customer: String, after end: String? = nil) async throws -> DurableIndex<Order>.Page {
        try await byCustomer.find(customer, descending: true, limit: 20, after: end)
    }

    /// The oldest 100 orders that are still not paid.
    func overdue(placedBefore date: Date) async throws -> [String] {
        try await byStep.find(Order.Step.charging, below: date).entries.map(\.key)
    }
}
