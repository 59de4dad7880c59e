/// What applying a log entry produces for subscribers. Every server produces the same events in the same order.
///
/// The bytes may share the memory of the whole entry.
enum StoreEvent: Hashable, Sendable {
    /// A message from PUBLISH.
    case message(channel: Bytes, payload: Bytes)
    case key(KeyEvent, Bytes)
}

/// What happened to a key. The raw value is the event's name in Redis.
enum KeyEvent: String, Sendable {
    case new, overwritten, set, setrange, append, incrby, incrbyfloat, del, expire, persist, expired
    case renameFrom = "rename_from"
    case renameTo = "rename_to"
    case copyTo = "copy_to"

    /// The letter that selects the event in the setting `notify-keyspace-events`.
    var flag: Character {
        switch self {
        case .new: "n"
        case .overwritten: "o"
        case .set, .setrange, .append, .incrby, .incrbyfloat: "$"
        case .del, .expire, .persist, .renameFrom, .renameTo, .copyTo: "g"
        case .expired: "x"
        }
    }
}

/// Receives a store's events while entries are applied. Its methods must return quickly and never block.
protocol StoreListener: AnyObject, Sendable {
    /// Read once per entry. If false, the entry produces no events about keys.
    var wantsKeyEvents: Bool { get }

    /// Returns the number of subscribers on this server that receive the event.
    @discardableResult
    func deliver(_ event: StoreEvent) -> Int

    /// The log or a snapshot has set `notify-keyspace-events`.
    func select(_ keyEvents: KeyEventSelection)

    /// A snapshot has replaced the store, so the events of the entries in it are lost.
    func eventsWereSkipped()
}
