import Synchronization

/// The values of one type, or of one enum case, within one outermost type. ``PropertyCheck`` judges each form once.
package struct CodedForm: Hashable {
    private static var slotBits: Int { 14 }
    private static var slotsInSearch: Int { 8 }

    /// Each slot has 0, or the hash of a complete form. A form that loses its slot is judged again.
    /// SAFETY: the memory is never freed, and the slots are atomic. Relaxed: a slot guards no other data.
    nonisolated(unsafe) private static let slots: UnsafeMutablePointer<Atomic<UInt64>> = {
        let count = 1 << slotBits + slotsInSearch
        let slots = UnsafeMutablePointer<Atomic<UInt64>>.allocate(capacity: count)
        for index in 0..<count { (slots + index).initialize(to: Atomic(0)) }
        return slots
    }()

    private let hash: UInt64

    /// - Parameter lastKeys: the keys of the last keyed container that the value has opened. Each case of an enum has
    ///   its own.
    package init(_ type: Any.Type, lastKeys: Any.Type?, in outermost: Any.Type) {
        func add(_ type: Any.Type, to hash: UInt64) -> UInt64 {
            (hash ^ hash >> 32 ^ UInt64(UInt(bitPattern: ObjectIdentifier(type)))) &* 0x9E37_79B9_7F4A_7C15
        }
        hash = add(lastKeys ?? type, to: add(type, to: add(outermost, to: 0))) | 1
    }

    private init(hash: UInt64) { self.hash = hash | 1 }

    /// The form of one case, for an enum whose hand-coded cases share their keys. Nil for a value that is no enum.
    package func ofCase<Value>(of value: Value) -> CodedForm? {
        guard !(Value.self is AnyClass || Value.self is any CustomReflectable.Type),
            case let mirror = Mirror(reflecting: value), mirror.displayStyle == .enum
        else { return nil }
        return CodedForm(hash: hash ^ UInt64(truncatingIfNeeded: mirror.children.first?.label.hashValue ?? 2))
    }

    /// Whether this form has passed by its shape.
    package var isComplete: Bool {
        var slot = firstSlot
        let end = slot + Self.slotsInSearch
        while slot < end {
            if slot.pointee.load(ordering: .relaxed) == hash { return true }
            slot += 1
        }
        return false
    }

    func markComplete() {
        for index in 0..<Self.slotsInSearch {
            let found = (firstSlot + index).pointee.compareExchange(expected: 0, desired: hash, ordering: .relaxed)
            if found.exchanged || found.original == hash { return }
        }
        firstSlot.pointee.store(hash, ordering: .relaxed)
    }

    private var firstSlot: UnsafeMutablePointer<Atomic<UInt64>> { Self.slots + Int(hash >> (64 - Self.slotBits)) }
}
