import ConclaveCoding

/// An actor's decoded value, and what this build knows about the bytes that it came from.
final class OpenedState<Actor: DurableBehavior> {
    // SAFETY: only one turn at a time has this object, and a handler cannot reach it.
    @exclusivity(unchecked) var value: Actor
    /// The encoding of the unchanged value. The stored bytes may differ, for example in the order of a set.
    @exclusivity(unchecked) private var baseline: [UInt8]
    /// The stored fields that a rewrite would lose.
    @exclusivity(unchecked) private var unread: [String] = []

    /// The encoding of `init()`, if the value has taken fields from it that are not stored yet.
    @exclusivity(unchecked) private var defaults: [UInt8]?

    private static var version: UInt64 { UInt64(Actor.version) }

    /// - Throws: `ClusterError`, with `incompatible` if this build must not use the state at all.
    init(_ stored: StoredState?, of actor: ActorKey) throws {
        guard let stored else {
            let value = Actor()
            (self.value, baseline) = (value, try Self.encode(value, limit: .max))
            defaults = baseline
            return
        }
        guard stored.version <= Self.version else {
            let text = "has version \(stored.version), and this build has \(Self.version)"
            throw Self.refusal(actor, text, "Upgrade this server")
        }
        var (bytes, added) = (stored.bytes, 0)
        var value: Actor
        while true {
            do {
                var paths: [String] = []
                value = try bytes.withUnsafeBytes {
                    try WireFormat.decode(Actor.self, from: $0, context: nil, unread: &paths)
                }
                if stored.version == Self.version { unread = paths }
                break
            } catch {
                let defaults = try Self.encode(Actor(), limit: .max)
                guard added < 1000, let completed = WireFormat.adding(missingIn: error, from: defaults, to: bytes)
                else {
                    let advice = "Make a new field optional, or read the old form in init(from:)"
                    throw Self.refusal(actor, "is unreadable for this build: \(error)", advice)
                }
                (bytes, added) = (completed, added + 1)
                self.defaults = defaults
            }
        }
        baseline = try Self.encode(value, limit: .max)
        self.value = consume value
        // A type may write more than it reads.
        if !unread.isEmpty, haveSameContent(baseline, stored.bytes) { unread = [] }
        // One field missing and another unknown looks like a renaming. Even a read would then be wrong.
        if added > 0 { try requireWhole(actor) }
    }

    /// Returns the state to store, or nil if the value has not changed.
    func save() throws -> StoredState? {
        let bytes = try Self.encode(value, limit: max(DurableLimit.stateBytes, baseline.count))
        // A default such as `UUID()` would be another one in the next turn. Order counts, because of `shuffled()`.
        let used = defaults.take()
        guard try bytes != baseline || used.map({ try $0 != Self.encode(Actor(), limit: .max) }) == true else {
            return nil
        }
        baseline = bytes.count <= DurableLimit.stateBytes ? bytes : try Self.encode(value)
        return StoredState(version: Self.version, bytes: baseline)
    }

    func requireWhole(_ actor: ActorKey) throws {
        guard !unread.isEmpty else { return }
        let advice = "Upgrade this server, or raise `version` if the fields were removed on purpose"
        throw Self.refusal(actor, "has fields that this build does not read: \(unread.joined(separator: ", "))", advice)
    }

    private static func encode(_ value: Actor, limit: Int = DurableLimit.stateBytes) throws -> [UInt8] {
        try encodeDurable(value, as: "a durable actor's state", limit: limit)
    }

    private static func refusal(_ actor: ActorKey, _ problem: String, _ advice: String) -> ClusterError {
        ClusterError(.incompatible, "the state of \(actor) \(problem). It is kept unchanged. \(advice)")
    }
}

/// Whether two encodings differ at most in the order of elements, as those of equal sets and dictionaries may.
private func haveSameContent(_ a: [UInt8], _ b: [UInt8]) -> Bool {
    a == b || a.count == b.count && sortedContent(of: a).map { $0 == sortedContent(of: b) } == true
}

/// JSON with the elements of each list and record sorted. Its strings are in hexadecimal, so they have no punctuation.
private func sortedContent(of bytes: [UInt8]) -> String? {
    guard let json = try? WireFormat.json(bytes, quote: { $0.utf8.map { "x" + String($0, radix: 16) }.joined() + "'" })
    else { return nil }
    var levels = [[""]]
    func append(_ text: String) { levels[levels.count - 1][levels[levels.count - 1].count - 1] += text }
    for symbol in json.unicodeScalars {
        switch symbol {
        case "[", "{": levels.append([""])
        case ",": levels[levels.count - 1].append("")
        case "]", "}": append("(" + levels.removeLast().sorted().joined(separator: ",") + String(symbol))
        default: append(String(symbol))
        }
    }
    return levels[0][0]
}
