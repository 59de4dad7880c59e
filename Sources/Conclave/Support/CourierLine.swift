/// Items that wait for a thread, and the number of couriers that will look for one. A plain value.
///
/// Invariant, after `claimCourier`: if an item waits, a courier searches. So no item waits behind one that runs long.
struct CourierLine<Item> {
    private var items = Ring<Item>()
    /// Couriers that spin, or have not begun.
    private var searching = 0

    var isEmpty: Bool { items.isEmpty }

    mutating func add(_ item: Item) { items.append(item) }

    /// Returns true if the caller must start a courier, which counts as searching.
    mutating func claimCourier() -> Bool {
        guard searching == 0, !items.isEmpty else { return false }
        searching = 1
        return true
    }

    /// For a courier that has run an item. If there is no other, the courier counts as searching.
    mutating func takeOrSearch() -> Item? {
        if items.isEmpty { searching += 1 }
        return items.popFirst()
    }

    /// For a searching courier. If there is no item, the courier must end.
    mutating func endSearch() -> Item? {
        searching -= 1
        return items.popFirst()
    }

    /// For a searching courier that ends without running an item.
    mutating func endSearchWithAll() -> Ring<Item> {
        searching -= 1
        return exchange(&items, with: Ring())
    }
}
