/// A growing array of plain values that starts in borrowed memory, so that a small message needs no allocation for it.
///
/// SAFETY: the first `count` elements at `start` are initialized. Only debug builds check indexes: `Draft` makes them
/// all, and never removes an element.
struct Scratch<Element: BitwiseCopyable>: ~Copyable {
    private var start: UnsafeMutablePointer<Element>
    private var capacity: Int
    private var isOnHeap = false
    private(set) var count = 0

    /// The caller must call `moveToHeap` if this value is used after `memory` ends.
    init(borrowing memory: UnsafeMutableBufferPointer<Element>) {
        start = memory.baseAddress!
        capacity = memory.count
    }

    deinit { if isOnHeap { start.deallocate() } }

    mutating func moveToHeap() {
        if !isOnHeap { grow(by: 0) }
    }

    /// Valid until the next append.
    var elements: UnsafeMutableBufferPointer<Element> { UnsafeMutableBufferPointer(start: start, count: count) }

    subscript(index: Int) -> Element {
        get { elements[index] }
        nonmutating _modify {
            // Without the constant, Swift 6.3 crashes when it compiles for the thread sanitizer.
            let elements = elements
            yield &elements[index]
        }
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
        if isOnHeap { start.deallocate() }
        start = larger
        isOnHeap = true
    }
}
