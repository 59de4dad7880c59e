import ConclaveClusterState
import ConclaveCoding
import ConclaveText

/// Which keys of a kind an operator asks for.
package struct KeyFilter: Equatable, Sendable {
    enum Verdict { case no, yes, unknownAge, needsDecoding }

    package static let conditionLimit = 8

    let kind: KindName
    let prefix: [UInt8]
    /// A state must meet all of them.
    private(set) var conditions: [StateCondition]
    /// The least time since the last turn.
    let idle: Microseconds?
    /// The field by which a search counts.
    private(set) var counted: StateField?
    /// The version of this server's type, if the type has one of the fields.
    private var version: UInt64?
    private var topNames: [[UInt8]] = []
    /// Whether two conditions may be about the same list.
    private var needsPairing = false

    /// - Parameter idle: a time such as `90s`, `1.5h` or `7d`. A bare number means seconds.
    /// - Throws: with `invalid` for text that is no condition or no time.
    package init(kind: KindName, prefix: String = "", conditions: [String] = [], idle: String? = nil)
        throws(ClusterError)
    {
        let conditions = try conditions.map { text throws(ClusterError) in try ConditionList.split(text) }.flatMap {
            $0
        }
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
        topNames = self.conditions.map(\.path.topName)
        needsPairing = self.conditions.mayShareList
    }

    /// The fields of the conditions, and then `counted`.
    var fields: [StateField] { conditions.map(\.field) + (counted.map { [$0] } ?? []) }

    mutating func count(by path: StatePath) {
        counted = StateField(path)
        topNames.append(path.topName)
    }

    /// Takes the types of `fields`. Runs the program's code.
    mutating func bind(to converter: StateConverter) {
        let typed = converter.fields
        for index in conditions.indices { conditions[index].bind(to: typed[index]) }
        needsPairing = conditions.mayShareList
        if counted != nil { counted = typed.last }
        version = typed.contains { $0.type != .untyped } ? converter.version : nil
    }

    package static func == (a: Self, b: Self) -> Bool {
        (a.kind, a.prefix, a.conditions, a.idle) == (b.kind, b.prefix, b.conditions, b.idle)
    }

    /// Whether it needs nothing but the keys.
    var isOnlyPrefix: Bool { conditions.isEmpty && idle == nil }

    func hasPrefix(_ key: ClusterName) -> Bool {
        prefix.isEmpty || key.bytes.starts(with: prefix)
    }

    /// - Parameter converted: the state as this build would write it. Pass it after `needsDecoding`.
    func verdict(_ key: ClusterName, _ state: StoredState, _ facts: ShardReader.Facts, converted: [UInt8]? = nil)
        -> Verdict
    {
        // A state without a time is at least as old as the history.
        let latest = state.turnAt == 0 ? facts.historyBeganAt : state.turnAt
        let isIdle = idle.map { latest + $0 <= facts.now } ?? true
        guard isIdle || state.turnAt == 0, hasPrefix(key) else { return .no }
        guard let isMet = converted.map({ matches(state, converted: $0) }) ?? matches(state) else {
            return .needsDecoding
        }
        return !isMet ? .no : isIdle ? .yes : .unknownAge
    }

    /// Nil if the state must be decoded.
    private func matches(_ state: StoredState) -> Bool? {
        guard !topNames.isEmpty else { return true }
        if let version, version != state.version { return nil }
        let result = WireValue.read(state.bytes, fields: topNames) { value -> Bool? in
            for index in conditions.indices {
                let (isMet, isPlain) = conditions[index].test(value)
                guard isPlain, isMet else { return isPlain ? false : nil }
            }
            return counted?.forEachValue(in: value) { _ in } == false ? nil : true
        }
        guard result == .some(true) else { return result ?? false }
        return holdsForOneElement(state, converted: state.bytes)
    }

    private func matches(_ state: StoredState, converted: [UInt8]) -> Bool {
        let isEachMet = conditions.allSatisfy { condition in
            let bytes = condition.readsStoredForm ? state.bytes : converted
            return WireValue.read(bytes, fields: topNames) { condition.test($0).isMet } == true
        }
        return isEachMet && holdsForOneElement(state, converted: converted)
    }

    /// The elements of the two forms of a state may differ, so their conditions are not paired.
    private func holdsForOneElement(_ state: StoredState, converted: [UInt8]) -> Bool {
        guard needsPairing else { return true }
        return [true, false].allSatisfy { isStored in
            let own = conditions.filter { $0.readsStoredForm == isStored }
            return WireValue.read(isStored ? state.bytes : converted, fields: topNames, own.holdForOneElement) == true
        }
    }

    private static func time(_ text: String) throws(ClusterError) -> Microseconds {
        guard let time = Duration(text: text) else {
            let advice = "Write one like 90s, 15min, 1h or 7d, of at most 100 years"
            throw ClusterError(.invalid, "'\(text.excerpt)' is no idle time. \(advice)")
        }
        return time.microseconds
    }
}

/// Where a search continues. It stays valid while keys come and go, and on every server.
package struct SearchCursor: Equatable, Sendable {
    var shard = 0
    /// One bit for each field that no state has confirmed yet. The search itself begins when it is 0.
    var unconfirmed = UInt16.max
    /// One bit for each field that a state has, but with a value that does not fit.
    var mismatched: UInt16 = 0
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
        mismatched = numbers[2]
        key = ClusterName(bytes: parts[3])
        if key == nil, !parts[3].isEmpty { return nil }
    }

    var text: String { "\(shard).\(unconfirmed).\(mismatched).\(key?.text ?? "")" }
}
