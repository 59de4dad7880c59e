/// A growing array of plain values. Unlike `Array`, it has no reference count and no uniqueness check.
///
/// SAFETY: it owns `start`, whose first `count` elements are initialized. Only debug builds check indexes: `Draft`
/// makes them all, and never removes an element.
struct Scratch<Element: BitwiseCopyable>: ~Copyable {
    private var start: UnsafeMutablePointer<Element>
    private var capacity: Int
    private(set) var count = 0

    init(capacity: Int) {
        start = .allocate(capacity: capacity)
        self.capacity = capacity
    }

    deinit { start.deallocate() }

    /// Valid until the next append.
    var elements: UnsafeMutableBufferPointer<Element> { UnsafeMutableBufferPointer(start: start, count: count) }

    subscript(index: Int) -> Element {
        get { elements[index] }
        nonmutating _modify { yield &elements[index] }
    }

    @inline(__always)
    mutating func append(_ element: Element) {
        if count == capacity { grow(by: 1) }
        (start + count).initialize(to: element)
        count += 1
    }

    @inline(__always)
    mutating func append(contentsOf new: UnsafeBufferPointer<Element>) {
        guard let first = new.baseAddress else { return }
        if new.count > capacity - count { grow(by: new.count) }
        (start + count).initialize(from: first, count: new.count)
        count += new.count
    }

    @inline(never)
    private mutating func grow(by extra: Int) {
        capacity = 2 * capacity + extra
        let larger = UnsafeMutablePointer<Element>.allocate(capacity: capacity)
        larger.moveInitialize(from: start, count: count)
        start.deallocate()
        start = larger
    }
}
