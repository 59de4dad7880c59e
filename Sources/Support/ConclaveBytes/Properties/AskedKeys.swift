/// The keys that each type's `init(from:)` asks for, whether or not the input has them. A decoder fills it.
package final class AskedKeys {
    /// By the type that asks, and by the type of the keys.
    private var names: [ObjectIdentifier: Set<String>] = [:]
    /// The types that are being decoded at the innermost place.
    private var current: (place: Int, types: [ObjectIdentifier]) = (-1, [])

    /// Calls `decode`, and credits its keys to `type`, and to the types that read it as their single value.
    ///
    /// - Parameter place: identifies the value in the input.
    package func decode<Value>(_ type: Value.Type, at place: Int, _ decode: () throws -> Value) rethrows -> Value {
        let outer = current
        current = (place, (outer.place == place ? outer.types : []) + [ObjectIdentifier(type)])
        defer { current = outer }
        return try decode()
    }

    /// The current type has opened a keyed container.
    package func open(_ keys: any CodingKey.Type) {
        for type in current.types + [ObjectIdentifier(keys)] where names[type] == nil { names[type] = [] }
    }

    package func add<Key: CodingKey>(_ key: Key) {
        for type in current.types + [ObjectIdentifier(Key.self)] { names[type, default: []].insert(key.stringValue) }
    }

    /// Nil if none of these types has opened a keyed container, or has been its type of keys.
    func names(of types: [Any.Type]) -> Set<String>? {
        let known = types.compactMap { names[ObjectIdentifier($0)] }
        return known.isEmpty ? nil : Set(known.joined())
    }
}
