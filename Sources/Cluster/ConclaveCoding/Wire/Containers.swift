import Synchronization

/// Makes the keyed containers for one type of keys.
///
/// Generic code asks the runtime for a type such as `RecordDecoder<Key>`, and for its conformance, each time that it
/// makes a value. That costs more than reading a small record. A subclass of this class has them as its own generic
/// arguments, and a table remembers the subclass. There are no instances, so threads share no reference count.
class Containers<Key: CodingKey>: AnyContainers {
    class func decoding(_ record: Record, in reading: Reading) -> KeyedDecodingContainer<Key> { abstract() }

    class func encoding(_ part: Int, of draft: Draft) -> KeyedEncodingContainer<Key> { abstract() }
}

class AnyContainers {
    class var keyType: Any.Type { abstract() }

    private static var slotBits: Int { 10 }

    /// Each slot has 0, or the subclass for the last type of keys with this hash.
    /// SAFETY: the memory is never freed, and the slots are atomic.
    nonisolated(unsafe) private static let slots: UnsafeMutablePointer<Atomic<UInt>> = {
        let slots = UnsafeMutablePointer<Atomic<UInt>>.allocate(capacity: 1 << slotBits)
        for index in 0..<1 << slotBits { (slots + index).initialize(to: Atomic(0)) }
        return slots
    }()

    @inline(__always)
    static func of<Key: CodingKey>(_ key: Key.Type) -> Containers<Key>.Type {
        let hash = UInt64(UInt(bitPattern: ObjectIdentifier(key))) &* 0x9E37_79B9_7F4A_7C15
        let slot = slots + Int(hash >> (64 - slotBits))
        // Acquiring: pairs with the store, so that this thread sees the metadata that another one has made.
        var bits = slot.pointee.load(ordering: .acquiring)
        // SAFETY: a class's type is one pointer that stays valid. `keyType` proves the generic argument.
        if bits == 0 || unsafeBitCast(bits, to: AnyContainers.Type.self).keyType != key {
            bits = find(key)
            slot.pointee.store(bits, ordering: .releasing)
        }
        return unsafeBitCast(bits, to: Containers<Key>.Type.self)
    }

    @inline(never)
    private static func find<Key: CodingKey>(_ key: Key.Type) -> UInt {
        let type: AnyContainers.Type = KnownContainers<RecordDecoder<Key>, RecordEncoder<Key>>.self
        return unsafeBitCast(type, to: UInt.self)
    }

    fileprivate static func abstract() -> Never { preconditionFailure("only KnownContainers makes containers") }
}

protocol RecordDecoding: KeyedDecodingContainerProtocol {
    init(reading: Reading, record: Record)
}

protocol RecordEncoding: KeyedEncodingContainerProtocol {
    init(draft: Draft, part: Int)
}

private final class KnownContainers<Reader: RecordDecoding, Writer: RecordEncoding>: Containers<Reader.Key>
where Reader.Key == Writer.Key {
    override class var keyType: Any.Type { Reader.Key.self }

    override class func decoding(_ record: Record, in reading: Reading) -> KeyedDecodingContainer<Reader.Key> {
        KeyedDecodingContainer(Reader(reading: reading, record: record))
    }

    override class func encoding(_ part: Int, of draft: Draft) -> KeyedEncodingContainer<Reader.Key> {
        KeyedEncodingContainer(Writer(draft: draft, part: part))
    }
}
