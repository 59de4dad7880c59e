// Tells which keyed actors may hold a reply token, without a look at their state.
//
// An ask travels in the envelope of its request, and of each message that is sent while that request is handled. An
// actor keeps the asks that are still open when its handler returns, and passes them to each key that it sends to. An
// actor without a key forgets an ask whose handler has sent a message to a key.

internal import Synchronization

/// Stands for an ask, or for a group of asks. It retains no promise, because a promise may own other tokens.
///
/// Relaxed everywhere: no other data depends on these values, and a stale one only delays a stop.
@usableFromInline
final class OpenAsk: Sendable {
    /// The keyed actor that waits for an ask, and so keeps its place.
    struct Origin {
        let parent: ObjectIdentifier
        let isStopping: Bool
    }

    /// Set by the first `KeyedActors` of the process. Other programs do not pay for envelopes.
    static let areFollowed = Atomic<Bool>(false)

    let origin: Origin?
    /// Empty unless this is a group. Members may be groups, so that a large group is shared and not copied.
    private let members: [OpenAsk]
    /// Of nested groups. Invariant: at most `depthLimit`, which bounds the recursion.
    private let depth: Int
    private static let depthLimit = 64
    /// The position of the first member that may be open. For a single ask, 1 once it is settled.
    private let settled = Atomic<Int>(0)
    /// The address of the first keyed actor that has received this ask on its own, outside a group.
    private let firstKey = Atomic<UInt>(0)

    private init(origin: Origin?, members: [OpenAsk] = []) {
        self.origin = origin
        self.members = members
        depth = members.reduce(0) { max($0, $1.depth + 1) }
    }

    /// For an ask by the calling code. Nil if asks are not followed.
    static func begin() -> OpenAsk? {
        guard areFollowed.load(ordering: .relaxed) else { return nil }
        let thread = ThreadState.current
        let (own, inherited) = (thread.incarnationInCode?.call(\.origin) ?? nil, thread.pointee.trail.ask?.origin)
        return OpenAsk(origin: inherited?.isStopping == true && own?.isStopping != true ? inherited : own ?? inherited)
    }

    /// One value for all that are open. Nil if none is.
    static func group(_ asks: [OpenAsk?]) -> OpenAsk? {
        let open = asks.compactMap { $0?.isOpen == true ? $0 : nil }
        guard open.count > 1 else { return open.first }
        if open.allSatisfy({ $0.depth < depthLimit }) { return OpenAsk(origin: nil, members: open) }
        var (waiting, seen, members) = (open, Set<ObjectIdentifier>(), [OpenAsk]())
        while let ask = waiting.popLast() {
            guard ask.isOpen, seen.insert(ObjectIdentifier(ask)).inserted else { continue }
            if ask.members.isEmpty { members.append(ask) } else { waiting += ask.members }
        }
        return members.isEmpty ? nil : OpenAsk(origin: nil, members: members)
    }

    fileprivate static func distinctOpen(_ asks: [OpenAsk]) -> [OpenAsk] {
        var seen = Set<ObjectIdentifier>()
        return asks.filter { $0.isOpen && seen.insert(ObjectIdentifier($0)).inserted }
    }

    var isOpen: Bool {
        let first = settled.load(ordering: .relaxed)
        if members.isEmpty { return first == 0 }
        let open = members[first...].firstIndex(where: \.isOpen) ?? members.count
        settled.store(open, ordering: .relaxed)
        return open < members.count
    }

    func close() { settled.store(1, ordering: .relaxed) }

    fileprivate func noteReceipt(by key: CellPointer) {
        guard members.isEmpty else { return }
        _ = firstKey.compareExchange(expected: 0, desired: UInt(bitPattern: key), ordering: .relaxed)
    }

    fileprivate func wentFirst(to key: CellPointer) -> Bool {
        firstKey.load(ordering: .relaxed) == UInt(bitPattern: key)
    }
}

/// The asks whose tokens a message may contain.
@usableFromInline
struct AskTrail {
    /// The ask that has led to the message.
    @usableFromInline var ask: OpenAsk?
    /// Other asks that the sender had.
    @usableFromInline var others: OpenAsk?

    @inlinable init() {}

    @inlinable var isEmpty: Bool { ask == nil && others == nil }
}

/// The asks whose tokens an incarnation may hold.
struct KeptAsks {
    private var asks: [OpenAsk] = []
    /// Settled asks are removed when the list has doubled.
    private var nextCleaning = 16
    /// Groups of the first `groupedCount` asks, with falling sizes like the digits of a binary number.
    private var parts: [(group: OpenAsk, size: Int)] = []
    private var groupedCount = 0
    private var cachedGroup: OpenAsk?

    fileprivate mutating func add(_ ask: OpenAsk?) {
        guard let ask, ask !== asks.last, ask.isOpen else { return }
        asks.append(ask)
        cachedGroup = nil
        guard asks.count >= nextCleaning else { return }
        asks = OpenAsk.distinctOpen(asks)
        (nextCleaning, parts, groupedCount) = (16 + 2 * asks.count, [], 0)
    }

    fileprivate mutating func group() -> OpenAsk? {
        guard cachedGroup?.isOpen != true, !asks.isEmpty else { return cachedGroup }
        parts.removeAll { !$0.group.isOpen }
        for ask in asks[groupedCount...] where ask.isOpen {
            var part = (group: ask, size: 1)
            while let last = parts.last, last.size <= part.size {
                parts.removeLast()
                part = (OpenAsk.group([last.group, part.group]) ?? ask, last.size + part.size)
            }
            parts.append(part)
        }
        if parts.isEmpty { asks.removeAll(keepingCapacity: true) }
        (groupedCount, cachedGroup) = (asks.count, OpenAsk.group(parts.map(\.group)))
        return cachedGroup
    }

    /// - Parameter key: if not nil, only asks count that have reached this keyed actor before any other.
    func hasOpenAsk(firstAt key: CellPointer?) -> Bool {
        asks.contains { ask in ask.isOpen && key.map(ask.wentFirst) ?? true }
    }
}

/// An actor's part in a `KeyedActors`.
@usableFromInline
enum KeyedRole: UInt8 {
    case none, parent, key
}

extension ActorCell {
    /// The asks for a message that the calling code sends to this actor.
    ///
    /// - Parameter ask: set if the message is a request.
    @usableFromInline
    func makeTrail(for ask: OpenAsk?) -> AskTrail {
        let thread = ThreadState.current
        var trail = thread.pointee.trail
        if thread.pointee.isTrailDecoded { thread.setTrail(AskTrail()) }
        if trail.ask?.isOpen == false { trail.ask = nil }
        let isKeyed = header.pointee.keyedRole != .none
        let kept = isKeyed ? thread.incarnationInCode?.call { $0.relations?.keptAsks.group() } ?? nil : nil
        let displaced = ask == nil ? nil : trail.ask
        if kept != nil || displaced != nil { trail.others = OpenAsk.group([trail.others, kept, displaced]) }
        if isKeyed, ask == nil, !thread.pointee.trail.isEmpty { thread.pointee.hasPassedTrail = true }
        trail.ask = ask ?? trail.ask
        return trail
    }

    fileprivate var origin: OpenAsk.Origin? {
        let isStopping = life.phase == .ending
        var cell: ActorCell? = self
        // A keyed actor also waits for its descendants to stop.
        while isStopping, cell?.header.pointee.keyedRole == KeyedRole.none { cell = cell?.parent }
        guard cell?.header.pointee.keyedRole == .key, let parent = cell?.parent else { return nil }
        return OpenAsk.Origin(parent: ObjectIdentifier(parent), isStopping: isStopping)
    }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    func setTrail(_ trail: AskTrail, isPassed: Bool = false) {
        pointee.trail = trail
        pointee.hasPassedTrail = isPassed
        pointee.isTrailDecoded = false
    }

    /// A reply from another server was decoded. It travels in the next message that this thread sends.
    func noteDecoded(_ ask: OpenAsk) {
        var trail = pointee.isTrailDecoded ? pointee.trail : AskTrail()
        (trail.ask, trail.others) = (ask, OpenAsk.group([trail.ask, trail.others]))
        setTrail(trail)
        pointee.isTrailDecoded = true
    }

    /// Called before a handler gets the message of `node`.
    @inlinable @inline(__always)
    func beginTrail(of node: NodePointer, in header: CellPointer) {
        if node.pointee.hasEnvelope { takeTrail(node, header) }
    }

    @usableFromInline @inline(never)
    func takeTrail(_ node: NodePointer, _ header: CellPointer) {
        setTrail(node.envelope.pointee.trail)
        guard header.pointee.keyedRole == .key else { return }
        pointee.trail.ask?.noteReceipt(by: header)
        pointee.trail.others?.noteReceipt(by: header)
    }

    /// Called after a handler has returned or thrown.
    @inlinable @inline(__always)
    func endTrail(in incarnation: IncarnationPointer) {
        if !pointee.trail.isEmpty { keepTrail(incarnation) }
    }

    @usableFromInline @inline(never)
    func keepTrail(_ incarnation: IncarnationPointer) {
        let (trail, isPassed) = (pointee.trail, pointee.hasPassedTrail)
        setTrail(AskTrail())
        guard !isPassed || incarnation.pointee.header.pointee.keyedRole == .key,
            trail.ask?.isOpen == true || trail.others?.isOpen == true
        else { return }
        incarnation.call { cell in
            cell.require().keptAsks.add(trail.others)
            cell.require().keptAsks.add(trail.ask)
        }
    }
}
