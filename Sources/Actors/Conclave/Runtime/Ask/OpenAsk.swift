// Tells which keyed actors may hold a reply token, without a look at their state.
//
// Asks are numbered as they begin. A key can hold only the token of an ask that began before the end of its last
// handler, so it continues until those asks have ended. An ask that is addressed to a key counts for that key alone,
// until the key could have passed the token on: see `SendWitness`.

internal import Synchronization

/// Stands for an ask. It does not retain the promise, because a promise may own other tokens.
@usableFromInline
final class OpenAsk: TimerEntry, @unchecked Sendable {
    // SAFETY: constant or atomic. The lock of `OpenAsks` guards the place in its heap.

    /// The keyed actor that waits for an ask, and so keeps its place.
    struct Origin {
        let parent: ObjectIdentifier
        let isStopping: Bool
    }

    ///     addressed ──► loose ──► closed        addressed ──► closed
    fileprivate enum Phase: UInt8, AtomicRepresentable {
        /// Only the key that was asked can have the token.
        case addressed
        /// Any actor may have the token.
        case loose
        case closed
    }

    let origin: Origin?
    fileprivate let number: UInt64
    /// Relaxed: it becomes `loose` under the lock of `OpenAsks`, and a stale value only delays a stop.
    fileprivate let phase = Atomic(Phase.addressed)

    fileprivate init(number: UInt64, origin: Origin?) {
        self.number = number
        self.origin = origin
    }

    var isOpen: Bool { phase.load(ordering: .relaxed) != .closed }
    @usableFromInline var isAddressed: Bool { phase.load(ordering: .relaxed) == .addressed }

    func close(asking asked: ActorCell) {
        guard phase.exchange(.closed, ordering: .relaxed) == .loose else { return }
        asked.owningSystem._withUnsafeGuaranteedRef { $0.openAsks.remove(self) }
    }
}

/// The asks of one system's actors. They are followed from the start of its first `KeyedActors`.
struct OpenAsks: ~Copyable, Sendable {
    /// Not private: other files inline the destruction of this struct, and the compiler then crashes.
    struct State {
        /// By number.
        var loose = TimerHeap()
        /// Asks that began before they were followed. They count as number 0.
        var earlier: [AskPromise] = []
    }

    /// Relaxed: a timer is added under the same lock as `follow` takes. So either that finds it, or its ask sees this.
    private let areFollowed = Atomic(false)
    /// Relaxed: a thread that has an ask's token also sees that the ask was counted.
    private let begun = Atomic<UInt64>(0)
    private let state = Guarded(State())

    /// The number of the newest ask.
    var newest: UInt64 { begun.load(ordering: .relaxed) }

    /// The number of the oldest ask whose token may be anywhere, or `.max`.
    var oldestLoose: UInt64 {
        let (oldest, _) = state.withLock { state in
            // Returned, so that they are released outside the lock.
            var ended: [AskPromise] = []
            while let last = state.earlier.last, !last.isPending { ended.append(state.earlier.removeLast()) }
            return (state.earlier.isEmpty ? state.loose.nextDeadline ?? .max : 0, ended)
        }
        return oldest
    }

    func follow(_ timers: TimerService) {
        SendWitness.areKeysInUse.store(true, ordering: .relaxed)
        if areFollowed.exchange(true, ordering: .relaxed) { return }
        for case let ask as AskPromise in timers.all where ask.open == nil { noteTimer(ofUnfollowed: ask) }
    }

    func noteTimer(ofUnfollowed ask: AskPromise) {
        guard areFollowed.load(ordering: .relaxed) else { return }
        state.withLock { if areFollowed.load(ordering: .relaxed) { $0.earlier.append(ask) } }
    }

    /// Called when no actor is left. The earlier asks would keep the system alive.
    func end() {
        areFollowed.store(false, ordering: .relaxed)
        _ = state.withLock { exchange(&$0.earlier, with: []) }
    }

    /// For an ask by the calling code. Nil if asks are not followed.
    ///
    /// - Parameter isAddressed: the request goes to a `KeyedActors`.
    func begin(isAddressed: Bool) -> OpenAsk? {
        guard areFollowed.load(ordering: .relaxed) else { return nil }
        let thread = ThreadState.current
        let (own, inherited) = (thread.incarnationInCode?.call { $0.origin } ?? nil, thread.pointee.cause?.origin)
        let ask = OpenAsk(
            number: begun.add(1, ordering: .relaxed).newValue,
            origin: inherited?.isStopping == true && own?.isStopping != true ? inherited : own ?? inherited
        )
        if !isAddressed { loosen(ask) }
        return ask
    }

    func loosen(_ ask: OpenAsk) {
        guard ask.isAddressed else { return }
        state.withLock { state in
            guard ask.phase.compareExchange(expected: .addressed, desired: .loose, ordering: .relaxed).exchanged else {
                return
            }
            state.loose.insert(ask, deadline: ask.number)
        }
    }

    fileprivate func remove(_ ask: OpenAsk) { state.withLock { _ = $0.loose.remove(ask) } }
}

/// The asks that are addressed to one key. Its owner guards it.
struct AddressedAsks {
    /// Most keys have one ask at a time, and so need no array.
    private var newest: OpenAsk?
    private var older: [OpenAsk] = []

    var all: [OpenAsk] { older + [newest].compactMap(\.self) }

    /// Takes constant time on average.
    mutating func add(_ ask: OpenAsk) {
        guard let previous = exchange(&newest, with: ask), previous.isAddressed else { return }
        if older.count == older.capacity {
            older.removeAll { !$0.isAddressed }
            older.reserveCapacity(2 * older.count)
        }
        older.append(previous)
    }

    /// Removes closed and loose asks from the end. Returns true if an ask is left.
    mutating func trim() -> Bool {
        if newest?.isAddressed == false { newest = nil }
        while older.last?.isAddressed == false { older.removeLast() }
        return newest != nil || !older.isEmpty
    }

    mutating func loosen(in asks: borrowing OpenAsks) {
        if let newest { asks.loosen(newest) }
        while let ask = older.popLast() { asks.loosen(ask) }
    }
}

/// An actor's part in a `KeyedActors`.
@usableFromInline
enum KeyedRole: UInt8 {
    case none, parent, key
}

extension ActorCell {
    fileprivate var origin: OpenAsk.Origin? {
        let isStopping = life.phase == .ending
        var cell: ActorCell? = self
        // A keyed actor also waits for its descendants to stop.
        while isStopping, cell?.header.pointee.keyedRole == KeyedRole.none { cell = cell?.parent }
        guard cell?.header.pointee.keyedRole == .key, let parent = cell?.parent else { return nil }
        return OpenAsk.Origin(parent: ObjectIdentifier(parent), isStopping: isStopping)
    }
}

extension ThreadState {
    /// Never inlined: the task may resume on another thread, and the compiler must not reuse the old thread's state.
    @usableFromInline @inline(never)
    static func endAwaitedHandler() { current.noteHandlerEnd() }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// The `Envelope.cause` of a message from this thread.
    ///
    /// - Parameter ask: set if the message is a request.
    @usableFromInline
    func cause(with ask: OpenAsk?) -> OpenAsk? {
        if ask?.origin != nil { return ask }
        return pointee.cause?.isOpen == true ? pointee.cause : nil
    }

    /// Called after a handler has returned or thrown.
    @inlinable @inline(__always)
    func noteHandlerEnd() { if pointee.witness != nil || pointee.cause != nil { endWatchedHandler() } }

    @usableFromInline @inline(never)
    func endWatchedHandler() {
        pointee.cause = nil
        pointee.witness?._withUnsafeGuaranteedRef { $0.key?.noteHandlerEnd() }
    }
}
