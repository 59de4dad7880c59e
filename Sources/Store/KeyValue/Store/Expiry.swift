/// Milliseconds since 1970.
package typealias UnixMilliseconds = Int64

/// What a write does to the deadline of a key.
package enum Expiry: Hashable, Sendable {
    case never
    case unchanged
    /// Counts from the time of the log entry.
    case after(milliseconds: Int64)
    case at(UnixMilliseconds)

    /// - Parameter shift: see `KeyValueStore.timeShift`.
    func deadline(now: UnixMilliseconds, shift: Int64, current: UnixMilliseconds?) -> UnixMilliseconds? {
        switch self {
        case .never: nil
        case .unchanged: current
        case .after(let milliseconds): now + min(milliseconds, .max - now)
        case .at(let deadline): min(deadline, .max - shift) + shift
        }
    }

    /// The options of EXPIRE. The raw values are part of the log's format.
    package struct Conditions: OptionSet, Hashable, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// NX
        static let ifNone = Conditions(rawValue: 1)
        /// XX
        static let ifAny = Conditions(rawValue: 2)
        /// GT
        static let ifLater = Conditions(rawValue: 4)
        /// LT
        static let ifEarlier = Conditions(rawValue: 8)

        /// A missing deadline is treated as infinitely far in the future.
        func allow(_ deadline: UnixMilliseconds, replacing current: UnixMilliseconds?) -> Bool {
            guard let current else { return isDisjoint(with: [.ifAny, .ifLater]) }
            if contains(.ifLater), deadline <= current { return false }
            if contains(.ifEarlier), deadline >= current { return false }
            return !contains(.ifNone)
        }
    }
}
