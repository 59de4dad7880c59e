/// Clients read only written values and lose no write, and reads never go back in time (rules P21 to P23, P38). Every
/// written value must be unique, and none may be deleted.
///
/// Finds a wrong answer in the step in which it arrives. The linearizability checker finds more, but only at the end.
package struct ClientOracle: Sendable {
    /// The place of each write among all commands, by key and value.
    private var places: [String: [String: Int]] = [:]
    /// The latest place that any client knows of, by key.
    private var floors: [String: Int] = [:]

    package init() {}

    package mutating func written(_ value: String, to key: String, at place: Int) {
        places[key, default: [:]][value] = place
    }

    /// The latest place known to any client, which a call that begins now must see; -1 without a write.
    package func floor(of key: String) -> Int { floors[key] ?? -1 }

    package mutating func acknowledged(_ value: String, to key: String) -> String? {
        guard let place = places[key]?[value] else {
            return "client oracle: the write of '\(value)' to \(key) was acknowledged but never applied"
        }
        raise(key, to: place)
        return nil
    }

    /// `floor` is the key's floor when the read began.
    package mutating func read(_ value: String?, of key: String, floor: Int) -> String? {
        guard let value else {
            return floor < 0 ? nil : "client oracle: a read of \(key) found no value after the write at place \(floor)"
        }
        guard let place = places[key]?[value] else {
            return "client oracle: a read of \(key) found '\(value)', which no client wrote"
        }
        if place < floor {
            return "client oracle: a read of \(key) found '\(value)' of place \(place), older than the one at \(floor)"
        }
        raise(key, to: place)
        return nil
    }

    private mutating func raise(_ key: String, to place: Int) { floors[key] = max(floors[key] ?? -1, place) }
}
