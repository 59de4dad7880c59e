/// The subscriptions of one kind, channels or patterns, by name and by client.
struct SubscriptionIndex: Sendable {
    /// Invariant: neither dictionary contains an empty set.
    private(set) var clients: [Bytes: Set<UInt64>] = [:]
    private var names: [UInt64: Set<Bytes>] = [:]
    /// An estimate of the memory that all subscriptions take.
    private(set) var sizeBytes = 0

    static func sizeBytes(of name: Bytes) -> Int { name.count + 256 }

    func count(of client: UInt64) -> Int { names[client]?.count ?? 0 }

    /// In ascending order.
    func names(of client: UInt64) -> [Bytes] { names[client]?.sorted { $0.lexicographicallyPrecedes($1) } ?? [] }

    mutating func add(_ name: Bytes, _ client: UInt64) {
        let name = Array(name)[...]
        guard names[client, default: []].insert(name).inserted else { return }
        clients[name, default: []].insert(client)
        sizeBytes += Self.sizeBytes(of: name)
    }

    mutating func remove(_ name: Bytes, _ client: UInt64) {
        guard names[client]?.remove(name) != nil else { return }
        if names[client]?.isEmpty == true { names[client] = nil }
        clients[name]?.remove(client)
        if clients[name]?.isEmpty == true { clients[name] = nil }
        sizeBytes -= Self.sizeBytes(of: name)
    }

    mutating func removeAll(of client: UInt64) {
        for name in names[client] ?? [] { remove(name, client) }
    }
}
