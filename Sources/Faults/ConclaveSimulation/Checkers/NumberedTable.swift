internal import RaftCore

/// A key below 65,536. Not `RawRepresentable`, because its witnesses are not inlined.
package protocol SmallNumber {
    init(_ number: UInt64)
    var number: UInt64 { get }
}

extension NodeID: SmallNumber { package var number: UInt64 { rawValue } }

/// A dictionary in an array, because hashing would slow simulations down.
package struct NumberedTable<Key: SmallNumber, Value> {
    private var places: [Value?] = []

    package init() {}

    package subscript(key: Key) -> Value? {
        _read {
            let place = Self.place(of: key)
            if place < places.count { yield places[place] } else { yield nil }
        }
        _modify {
            let place = reserve(key)
            yield &places[place]
        }
    }

    package subscript(key: Key, default value: @autoclosure () -> Value) -> Value {
        get { self[key] ?? value() }
        _modify {
            let place = reserve(key)
            if places[place] == nil { places[place] = value() }
            yield &places[place]!
        }
    }

    package mutating func updateValue(_ value: Value, forKey key: Key) -> Value? {
        let place = reserve(key)
        defer { places[place] = value }
        return places[place]
    }

    /// The keys in ascending order.
    package var keys: [Key] {
        places.indices.compactMap { places[$0] == nil ? nil : Key(UInt64($0)) }
    }

    package mutating func removeAll() { places.removeAll(keepingCapacity: true) }

    /// Returns the key's place.
    private mutating func reserve(_ key: Key) -> Int {
        let place = Self.place(of: key)
        precondition(place < 65_536, "a simulated server's number must be below 65,536, not \(key)")
        while places.count <= place { places.append(nil) }
        return place
    }

    /// Avoids the generic conversions and comparisons of integers, which are slow in a debug build.
    private static func place(of key: Key) -> Int {
        key.number < 65_536 ? Int(bitPattern: UInt(truncatingIfNeeded: key.number)) : .max
    }
}

extension NumberedTable: Sendable where Key: Sendable, Value: Sendable {}
