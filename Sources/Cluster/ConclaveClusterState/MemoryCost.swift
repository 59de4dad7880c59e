/// What stored values take in memory, in bytes, with the headers and the free space of their collections.
///
/// The costs follow from the contents alone, so all replicas count the same. No command's result depends on them.
///
/// Collections shrink when they are two thirds empty, which bounds their free space.
@usableFromInline
package enum MemoryCost {
    /// An object or an array's buffer has a header, and `malloc` adds 8 bytes and rounds up to 16.
    @inlinable static func object(_ bytes: Int) -> Int { (16 + bytes + 8 + 15) & ~15 }

    @inlinable package static func array(_ bytes: Int) -> Int { bytes == 0 ? 0 : object(16 + bytes) }

    /// An array that grows has up to twice the space that it needs.
    @inlinable package static func element<Element>(_: Element.Type) -> Int { MemoryLayout<Element>.stride * 3 / 2 }

    /// A hash table that grows is three eighths to three quarters full.
    @inlinable
    package static func slot<Value>(_: Value.Type, for key: ClusterName) -> Int {
        2 * (MemoryLayout<ClusterName>.stride + MemoryLayout<Value>.stride) + key.heapBytes
    }

    /// The slots of a whole dictionary, without what its keys and values refer to.
    static func table<Value>(_ values: [ClusterName: Value]?) -> Int {
        2 * (MemoryLayout<ClusterName>.stride + MemoryLayout<Value>.stride) * (values?.count ?? 0)
    }
}

/// Fields that nearly always have their defaults.
protocol RareFields: Equatable, Sendable {
    init()
}

/// Keeps rare fields out of line. They take only one word while they have their defaults. A pure value.
struct Boxed<Fields: RareFields>: Equatable, Sendable {
    private final class Box: Sendable {
        let fields: Fields

        init(_ fields: Fields) { self.fields = fields }
    }

    private var box: Box?

    var fields: Fields {
        get { box?.fields ?? Fields() }
        set { box = newValue == Fields() ? nil : Box(newValue) }
    }

    var isEmpty: Bool { box == nil }

    var memoryBytes: Int { isEmpty ? 0 : MemoryCost.object(MemoryLayout<Fields>.size) }

    static func == (a: Self, b: Self) -> Bool { a.fields == b.fields }
}
