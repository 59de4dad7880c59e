internal import Synchronization

/// Stands for an ask that goes to a key, or that a key at a limit waits for. Its request carries it: see
/// `Envelope.cause`.
///
/// It does not retain the promise, because a promise may own other tokens.
@usableFromInline
final class KeyedAsk: TimerEntry, @unchecked Sendable {
    // SAFETY: constant or atomic. The lock of `OpenAsks` guards the place in its heap.

    /// The keyed actor that waits for an ask, and so keeps its place under a limit.
    struct Origin {
        let parent: ObjectIdentifier
        let isStopping: Bool

        /// The origin of an ask by the calling code. A stopping actor comes first, because its time is limited.
        static var ofCaller: Origin? {
            let thread = ThreadState.current
            let own = thread.callingIncarnation?.call { $0.origin(isStopping: $0.life.phase == .ending) } ?? nil
            let inherited = thread.pointee.replies.cause?.origin
            return inherited?.isStopping == true && own?.isStopping != true ? inherited : own ?? inherited
        }
    }

    ///     addressed ──► loose ──► closed        addressed ──► closed
    private enum Phase: UInt8, AtomicRepresentable {
        /// Only the key that was asked can have the token.
        case addressed
        /// Any actor may have the token.
        case loose
        case closed
    }

    /// Relaxed: it becomes `loose` under the lock of `OpenAsks`, and a stale value only delays a stop.
    private let phase = Atomic(Phase.addressed)
    /// The time at which the ask began, on the clock of `OpenAsks`.
    let begin: UInt64
    let origin: Origin?

    init(begin: UInt64, origin: Origin?) {
        self.begin = begin
        self.origin = origin
    }

    var isOpen: Bool { phase.load(ordering: .relaxed) != .closed }
    @usableFromInline var isAddressed: Bool { phase.load(ordering: .relaxed) == .addressed }

    /// Returns false if it was no longer addressed.
    func becomeLoose() -> Bool {
        phase.compareExchange(expected: .addressed, desired: .loose, ordering: .relaxed).exchanged
    }

    /// Returns true if it was loose.
    func becomeClosed() -> Bool { phase.exchange(.closed, ordering: .relaxed) == .loose }
}

/// The asks that are addressed to one key. Its owner guards it.
struct AddressedAsks {
    /// Most keys have one ask at a time, and so need no array.
    private var newest: KeyedAsk?
    private var older: [KeyedAsk] = []

    var isEmpty: Bool { if case .none = newest { older.isEmpty } else { false } }

    /// Takes constant time on average.
    mutating func add(_ ask: KeyedAsk) {
        guard let previous = exchange(&newest, with: ask), previous.isAddressed else { return }
        if older.count == older.capacity {
            older.removeAll { !$0.isAddressed }
            older.reserveCapacity(2 * older.count)
        }
        older.append(previous)
    }

    /// Removes closed and loose asks from the end.
    mutating func trim() {
        if newest?.isAddressed == false { newest = nil }
        while older.last?.isAddressed == false { older.removeLast() }
    }

    mutating func loosen(in asks: borrowing OpenAsks) {
        while let ask = newest.take() ?? older.popLast() { asks.loosen(ask) }
    }
}

extension ActorCell {
    fileprivate func origin(isStopping: Bool) -> KeyedAsk.Origin? {
        guard isStopping || header.pointee.keyedRole == .key else { return nil }
        var cell: ActorCell? = self
        // A keyed actor also waits for its descendants to stop.
        while cell?.header.pointee.keyedRole == KeyedRole.none { cell = cell?.parent }
        guard cell?.lane?.delegate?.isUnderLimit == true, let parent = cell?.parent else { return nil }
        return KeyedAsk.Origin(parent: ObjectIdentifier(parent), isStopping: isStopping)
    }
}

extension ThreadState {
    /// For a `KeyedActors`: the ask whose request it is passing on. The ask travels further only if it has an origin.
    @usableFromInline
    static func takeAddressedAsk() -> KeyedAsk? {
        let thread = current
        guard let ask = thread.pointee.replies.cause else { return nil }
        if ask.origin == nil { thread.pointee.replies.cause = nil }
        return ask.isAddressed ? ask : nil
    }
}
