import ConclaveCoding
import ConclaveText

/// Which keys of a kind an operator asks for.
package struct KeyFilter: Equatable, Sendable {
    enum Verdict { case no, yes, unknownAge }

    package static let conditionLimit = 8
    /// A hundred years.
    private static let idleLimitMilliseconds = 100 * 366 * 86_400_000

    let kind: KindName
    let prefix: [UInt8]
    /// A state must meet all of them.
    let conditions: [StateCondition]
    /// The least time since the last turn.
    let idle: Microseconds?

    /// - Parameter idle: a time such as `90s`, `1.5h` or `7d`. A bare number means seconds.
    /// - Throws: with `invalid` for text that is no condition or no time.
    package init(kind: KindName, prefix: String = "", conditions: [String] = [], idle: String? = nil)
        throws(ClusterError)
    {
        guard conditions.count <= Self.conditionLimit else {
            throw ClusterError(.invalid, "a filter has at most \(Self.conditionLimit) conditions")
        }
        guard !kind.isJob || conditions.isEmpty && idle == nil else {
            throw ClusterError(.invalid, "only durable actors can be filtered. Find the starters of the jobs instead")
        }
        self.kind = kind
        self.prefix = Array(prefix.utf8)
        self.conditions = try conditions.map { text throws(ClusterError) in try StateCondition(text) }
        self.idle = try idle.map { text throws(ClusterError) in try Self.time(text) }
    }

    /// Whether it needs nothing but the keys.
    var isOnlyPrefix: Bool { conditions.isEmpty && idle == nil }

    func hasPrefix(_ key: ClusterName) -> Bool {
        prefix.isEmpty || key.bytes.starts(with: prefix)
    }

    func verdict(_ key: ClusterName, _ state: StoredState, _ facts: ShardReader.Facts) -> Verdict {
        // A state without a time is at least as old as the history.
        let latest = state.turnAt == 0 ? facts.historyBeganAt : state.turnAt
        let isIdle = idle.map { latest + $0 <= facts.now } ?? true
        guard isIdle || state.turnAt == 0, hasPrefix(key) else { return .no }
        let matches =
            conditions.isEmpty
            || WireValue.read(state.bytes) { value in conditions.allSatisfy { $0.matches(value) } } == true
        return !matches ? .no : isIdle ? .yes : .unknownAge
    }

    private static func time(_ text: String) throws(ClusterError) -> Microseconds {
        var milliseconds = Quantity(text)?.milliseconds(defaultUnit: "s")
        if let unit = Quantity(text)?.unit, ["d", "day", "days"].contains(unit) {
            let asHours = Quantity(text.trimmed.dropLast(unit.count) + "h")?.milliseconds(defaultUnit: "")
            milliseconds = asHours.map { min($0, idleLimitMilliseconds) * 24 }
        }
        guard let milliseconds, milliseconds <= idleLimitMilliseconds else {
            let advice = "Write one like 90s, 15min, 1h or 7d, of at most 100 years"
            throw ClusterError(.invalid, "'\(text.excerpt)' is no idle time. \(advice)")
        }
        return Microseconds(count: UInt64(milliseconds) * 1000)
    }
}

/// Where a search continues. It stays valid while keys come and go, and on every server.
package struct SearchCursor: Equatable, Sendable {
    var shard = 0
    /// One bit for each field that no state has confirmed yet. The search itself begins when it is 0.
    var unconfirmed = UInt16.max
    /// One bit for each field that a state has, but with a value that does not fit.
    var unfit: UInt16 = 0
    /// The last key of `shard` that is dealt with.
    var key: ClusterName?

    /// The start.
    package init() {}

    package init?(text: String) {
        let parts = text.utf8.split(separator: UInt8(ascii: "."), maxSplits: 3, omittingEmptySubsequences: false)
        let numbers = parts.prefix(3).compactMap { UInt16(String(decoding: $0, as: UTF8.self)) }
        guard parts.count == 4, numbers.count == 3, numbers[0] < ShardID.count else { return nil }
        shard = Int(numbers[0])
        unconfirmed = numbers[1]
        unfit = numbers[2]
        key = ClusterName(bytes: parts[3])
        if key == nil, !parts[3].isEmpty { return nil }
    }

    var text: String { "\(shard).\(unconfirmed).\(unfit).\(key?.text ?? "")" }
}
