/// Allocates and frees the header and the incarnations of an actor.
///
/// The first incarnation of a small behaviour shares the header's allocation. That saves an allocation, and processors
/// fetch two adjacent cache lines together.
struct ActorMemory {
    /// A cache line. Smaller blocks would put the behaviour on one line with messages that other threads write.
    private static var line: Int { 64 }

    /// The size of an incarnation with its behaviour, in bytes.
    private let size: Int
    private let alignment: Int

    @inline(__always)
    init(for runtime: any BehaviorRuntime.Type) {
        assert(MemoryLayout<CellHeader>.size <= Self.line, "a header must fit into one cache line")
        let behavior = runtime.behaviorLayout
        size = max(Self.line, Incarnation.behaviorOffset(behavior.alignment) + behavior.size)
        alignment = max(behavior.alignment, MemoryLayout<Incarnation>.alignment)
    }

    private var isShared: Bool { size == Self.line && alignment <= 16 }
    private var headerSize: Int { isShared ? 2 * Self.line : Self.line }

    /// Returns a header that is not initialised, and an incarnation without a behaviour.
    @inline(__always)
    func makeActor(_ thread: ThreadPointer) -> (CellPointer, IncarnationPointer) {
        let memory = NodePool.allocateMemory(headerSize, alignment: 16, thread)
        let header = memory.bindMemory(to: CellHeader.self, capacity: 1)
        guard isShared else { return (header, makeIncarnation(of: header, thread)) }
        return (header, (memory + Self.line).initializeMemory(as: Incarnation.self, to: Incarnation(header: header)))
    }

    func makeIncarnation(of header: CellPointer, _ thread: ThreadPointer) -> IncarnationPointer {
        NodePool.allocateMemory(size, alignment: alignment, thread)
            .initializeMemory(as: Incarnation.self, to: Incarnation(header: header))
    }

    /// Frees an incarnation without a behaviour. The caller keeps its actor alive.
    @inline(__always)
    func free(_ incarnation: IncarnationPointer, _ thread: ThreadPointer) {
        let shared = UnsafeMutableRawPointer(incarnation.pointee.header) + Self.line
        let memory = incarnation.deinitialize(count: 1)
        if !isShared || memory != shared { NodePool.freeMemory(memory, size, alignment: alignment, thread) }
    }

    /// Frees a header and its current incarnation.
    @inline(__always)
    func free(_ header: CellPointer, _ thread: ThreadPointer) {
        free(header.pointee.incarnation, thread)
        NodePool.freeMemory(header.deinitialize(count: 1), headerSize, alignment: 16, thread)
        MemoryReturn.recordEndedActor(thread)
    }
}
