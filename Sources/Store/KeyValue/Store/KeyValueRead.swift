/// A read-only query of the store.
package enum KeyValueRead: Hashable, Sendable {
    case get(key: Bytes)
    case getAll(keys: [Bytes])
    /// Counts the keys that exist. A key given twice counts twice.
    case countPresent(keys: [Bytes])
    case length(key: Bytes)
    case type(key: Bytes)
    case count
    /// The bytes from `first` through `last`. A negative position counts from the end.
    indirect case range(key: Bytes, first: Int64, last: Int64)
    /// TTL, PTTL, EXPIRETIME and PEXPIRETIME.
    indirect case deadline(key: Bytes, isRelative: Bool, inSeconds: Bool)
    case keys(pattern: Bytes)
    indirect case scan(cursor: UInt64, pattern: Bytes, count: Int64)
    case randomKey
    /// Returns the store's revision, then for each key whether it exists.
    case watch(keys: [Bytes])
    case digest(key: Bytes)
    /// GETEX or DELEX with an argument that Redis refuses only if the key exists. Otherwise returns a number or null.
    indirect case failIfPresent(key: Bytes, message: Bytes, otherwise: Int64?)

    /// The keys that the answer depends on. Nil means all keys.
    var namedKeys: [Bytes]? {
        switch self {
        case .get(let key), .length(let key), .type(let key), .range(let key, _, _), .deadline(let key, _, _): [key]
        case .digest(let key), .failIfPresent(let key, _, _): [key]
        case .getAll(let keys), .countPresent(let keys), .watch(let keys): keys
        case .count, .keys, .scan, .randomKey: nil
        }
    }
}
