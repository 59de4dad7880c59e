extension RESPReply {
    /// The size of the reply's values and elements, in bytes. A value that occurs several times counts each time.
    var memoryBytes: Int {
        let ownBytes = MemoryLayout<RESPReply>.stride
        return switch self {
        case .bulk(let content), .verbatim(_, let content): ownBytes + content.count
        case .array(let elements): elements.reduce(ownBytes) { $0 + $1.memoryBytes }
        case .map(let pairs): pairs.reduce(ownBytes) { $0 + $1.key.memoryBytes + $1.value.memoryBytes }
        default: ownBytes
        }
    }

    /// Whether the distinct values take at most `limit` bytes. A value that occurs several times counts once.
    func holds(atMost limit: Int) -> Bool {
        guard case .array(let elements) = self else { return memoryBytes <= limit }
        var seen: Set<UnsafeRawPointer> = []
        var sizeBytes = 0
        for case .bulk(let content) in elements {
            // The address is only compared, never dereferenced.
            let address = content.withUnsafeBytes { $0.baseAddress }
            if let address, seen.insert(address).inserted { sizeBytes += content.count }
        }
        return sizeBytes <= limit
    }
}

/// Limits the total size of the replies to one transaction.
struct ReplyBudget {
    private var usedBytes = 0

    /// Computes the reply, or returns an error if earlier replies have used up the budget.
    /// - Parameter effortBytes: counts in addition to the reply's size.
    mutating func admit(_ reply: @autoclosure () -> RESPReply, effortBytes: Int = 0) -> RESPReply {
        guard usedBytes < ClientLimits.replyBytes else { return .failure(.discardedReply) }
        let reply = reply()
        usedBytes += reply.memoryBytes + effortBytes
        return reply
    }
}
