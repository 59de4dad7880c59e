/// One step of a log entry. Most steps change the store.
package enum KeyValueWrite: Hashable, Sendable {
    case set(key: Bytes, value: Bytes, SetRule)
    case delete(keys: [Bytes])
    /// Adds to the integer value of a key. A missing key counts as 0. Used by INCR, DECR, INCRBY and DECRBY.
    case add(key: Bytes, amount: Int64)
    /// Sets all pairs. If a key occurs twice, the last pair wins.
    case setAll([Pair])
    case append(key: Bytes, suffix: Bytes)
    case deleteAll
    /// SET with a comparison or a deadline. Indirect, so that a plain SET stays small.
    indirect case extendedSet(key: Bytes, value: Bytes, SetRule, Comparison?, Expiry)
    /// SETNX and MSETNX: sets all pairs or none.
    case setAllIfAbsent([Pair])
    case addFloat(key: Bytes, amount: Bytes)
    /// SETRANGE
    indirect case overwrite(key: Bytes, offset: UInt64, part: Bytes)
    case deleteIf(key: Bytes, Comparison)
    case getAndDelete(key: Bytes)
    /// The EXPIRE family and PERSIST.
    case expire(key: Bytes, Expiry, Expiry.Conditions)
    case getAndExpire(key: Bytes, Expiry)
    case rename(key: Bytes, to: Bytes, replaces: Bool)
    case copy(key: Bytes, to: Bytes, replaces: Bool)
    /// Changes nothing. The reply counts the subscribers of one server, so it must not become replicated state.
    case publish(channel: Bytes, message: Bytes)
    /// A read at this place in the log. Only the server whose client waits answers it.
    case read(KeyValueRead)
    /// Starts a transaction. If a watched key has changed, the reply is null and the rest of the batch is skipped.
    case requireUnchanged([Watch])
    /// See `TimeRepair`. The reply is the correction in milliseconds.
    case repairTime(timeOfDay: UnixMilliseconds)
    /// Sets `notify-keyspace-events`. It is alone in its batch.
    indirect case selectKeyEvents(KeyEventSelection)

    /// Whether the write is accepted when memory or disk is nearly full: it deletes, sets a deadline or only reads.
    package var freesSpace: Bool {
        switch self {
        case .delete, .deleteAll, .deleteIf, .getAndDelete, .expire, .getAndExpire, .read, .requireUnchanged: true
        case .set, .extendedSet, .setAll, .setAllIfAbsent, .add, .addFloat, .append, .overwrite: false
        case .rename, .copy, .publish: false
        case .repairTime, .selectKeyEvents: true
        }
    }

    /// Whether the reply may be much longer than the write.
    var returnsValues: Bool {
        switch self {
        case .set(_, _, let rule), .extendedSet(_, _, let rule, _, _): rule.returnsOldValue
        case .getAndDelete, .getAndExpire, .addFloat, .read: true
        default: false
        }
    }

    /// Whether the write may spend from the entry's `ReplyBudget` or `WorkBudget`.
    var isCostly: Bool {
        switch self {
        case .rename, .copy: true
        case .overwrite(_, let offset, _): offset > WorkBudget.freeBytes
        case .deleteIf(_, let comparison), .extendedSet(_, _, _, let comparison?, _):
            comparison.isDigest || returnsValues
        default: returnsValues
        }
    }

    /// The same write, with an absolute deadline that is later by this time. Nil if it has no such deadline.
    func delayingDeadline(by milliseconds: Int64) -> KeyValueWrite? {
        func later(_ deadline: UnixMilliseconds) -> Expiry { .at(min(deadline, .max - milliseconds) + milliseconds) }
        return switch self {
        case .extendedSet(let key, let value, let rule, let comparison, .at(let deadline)):
            .extendedSet(key: key, value: value, rule, comparison, later(deadline))
        case .expire(let key, .at(let deadline), let conditions): .expire(key: key, later(deadline), conditions)
        case .getAndExpire(let key, .at(let deadline)): .getAndExpire(key: key, later(deadline))
        default: nil
        }
    }

    /// IFEQ, IFNE, IFDEQ or IFDNE. A missing key is not equal to any value.
    package struct Comparison: Hashable, Sendable {
        var value: Bytes
        var wantsEqual: Bool
        /// Whether `value` is compared with the `ValueDigest` of the key's value.
        var isDigest = false
    }

    package struct SetRule: Hashable, Sendable {
        package enum Condition: UInt8, Sendable {
            case always = 0
            /// NX
            case ifAbsent = 1
            /// XX
            case ifPresent = 2
        }
        package var condition: Condition
        /// GET: reply with the previous value, whether it was replaced or not.
        package var returnsOldValue: Bool

        package init(_ condition: Condition = .always, returnsOldValue: Bool = false) {
            self.condition = condition
            self.returnsOldValue = returnsOldValue
        }
    }

    package struct Pair: Hashable, Sendable {
        package var key: Bytes
        package var value: Bytes

        package init(key: Bytes, value: Bytes) {
            self.key = key
            self.value = value
        }
    }
}
