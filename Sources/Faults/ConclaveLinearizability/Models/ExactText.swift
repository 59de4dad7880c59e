/// Text that is compared by its bytes. `String` takes a composed and a decomposed `é` for equal, and a store does not.
struct ExactText: Hashable, Comparable {
    let text: String

    init(_ text: String) { self.text = text }

    static func == (left: Self, right: Self) -> Bool {
        left.text.utf8.count == right.text.utf8.count && left.text.utf8.elementsEqual(right.text.utf8)
    }

    static func < (left: Self, right: Self) -> Bool { left.text.utf8.lexicographicallyPrecedes(right.text.utf8) }

    static func areEqual(_ left: String?, _ right: String?) -> Bool { left.map(Self.init) == right.map(Self.init) }

    func hash(into hasher: inout Hasher) {
        var text = text
        // SAFETY: the pointer does not leave the closure.
        text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    }
}
