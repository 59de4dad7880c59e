internal import Synchronization

/// A sequence that a cancellation ends after the elements that it has buffered. Others may ignore a cancellation.
@usableFromInline protocol BufferingSequence {}

extension AsyncStream: BufferingSequence {}
extension AsyncThrowingStream: BufferingSequence {}
extension AsyncMapSequence: BufferingSequence where Base: BufferingSequence {}
extension AsyncThrowingMapSequence: BufferingSequence where Base: BufferingSequence {}
extension AsyncFilterSequence: BufferingSequence where Base: BufferingSequence {}
extension AsyncThrowingFilterSequence: BufferingSequence where Base: BufferingSequence {}
extension AsyncCompactMapSequence: BufferingSequence where Base: BufferingSequence {}
extension AsyncThrowingCompactMapSequence: BufferingSequence where Base: BufferingSequence {}

/// A sequence whose buffer the runtime can see.
protocol TopicSequence: BufferingSequence {
    var buffer: EventBuffer { get }
}

extension TopicEvents: TopicSequence {}

/// Passes the elements of a `Context.subscribe` from its task to its actor.
final class Feed: Sendable {
    private enum Mode {
        /// The task waits until the actor has received each element.
        case paced(CheckedContinuation<Bool, Never>?)
        /// A stop has cancelled the sequence. What it has buffered goes into the mailbox at once, and counts as mail.
        case draining
        /// The actor has cancelled the subscription.
        case withdrawn
    }

    private let mode = Guarded(Mode.paced(nil))
    private let target: ActorCell
    private let isBuffering: Bool
    private let buffer: EventBuffer?

    init(_ sequence: (any BufferingSequence)?, for target: ActorCell) {
        self.target = target
        isBuffering = sequence != nil
        buffer = (sequence as? any TopicSequence)?.buffer
        buffer?.setReader(target)
    }

    var hasEvents: Bool { buffer?.isEmpty == false }

    func drain() { change(to: .draining, goesOn: true) }

    func withdraw() { change(to: .withdrawn, goesOn: false) }

    func end() { buffer?.setReader(nil) }

    private func change(to new: Mode, goesOn: Bool) {
        if case .paced(let waiter?) = mode.withLock({ exchange(&$0, with: new) }) { waiter.resume(returning: goesOn) }
    }

    /// Returns whether the iteration continues.
    func pass(_ element: any Sendable, through work: MessageWork) async -> Bool {
        let baggage = target.packBaggage()
        let isTaken = await withCheckedContinuation { waiter in
            let drains: Bool? = mode.withLock { mode in
                guard case .paced = mode else { return if case .draining = mode { true } else { false } }
                mode = .paced(waiter)
                return nil
            }
            // A topic's publisher has announced its event.
            if buffer == nil { target.recordArrival() }
            if drains != false { target.deliver(Element(element, baggage, self, work)) }
            if let drains { waiter.resume(returning: drains) }
        }
        return !Task.isCancelled || isTaken && isBuffering
    }

    private final class Element: Signal {
        private let element: any Sendable
        private let packed: Baggage?
        private let feed: Feed
        private let work: MessageWork
        private var isReceived = false

        init(_ element: any Sendable, _ baggage: Baggage?, _ feed: Feed, _ work: MessageWork) {
            self.element = element
            packed = baggage
            self.feed = feed
            self.work = work
        }

        deinit {
            let waiter: CheckedContinuation<Bool, Never>? = feed.mode.withLock { mode in
                guard case .paced(let waiter) = mode else { return nil }
                mode = .paced(nil)
                return waiter
            }
            waiter?.resume(returning: isReceived)
        }

        override var baggage: Baggage? { packed }

        override func discard() -> Bool {
            let mode = feed.mode.withLock { $0 }
            if case .withdrawn = mode { return false }
            if case .draining = mode { feed.target.recordLostElement() }
            return true
        }

        override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
            feed.buffer?.recordTaken()
            feed.target.recordForewarnedElement()
            let isDraining = if case .draining = feed.mode.withLock({ $0 }) { true } else { false }
            // Relaxed: the caller has the scheduling right.
            let dropsMail = isDraining && feed.target.sideTable?.wasHurried.load(ordering: .relaxed) == true
            isReceived = !dropsMail && work.write(element, to: destination)
            // The work is also gone if an incarnation has failed during its stop.
            if !isReceived, isDraining, discard() {
                feed.target.publishDeadLetter(sender: nil, .ended(.shutdown))
            }
            return isReceived
        }
    }
}

/// Counts the events of a topic's sequence, and knows the actor that has subscribed to it.
final class EventBuffer: Sendable {
    private struct State {
        /// Too high if a task has iterated before the actor. A shutdown then only waits longer.
        var waiting = 0
        var dropped = 0
        var reader: ActorCell?
    }

    private let state = Guarded(State())

    var droppedCount: Int { state.withLock { $0.dropped } }
    var reader: ActorCell? { state.withLock { $0.reader } }
    fileprivate var isEmpty: Bool { state.withLock { $0.waiting == 0 } }

    fileprivate func setReader(_ reader: ActorCell?) { _ = state.withLock { exchange(&$0.reader, with: reader) } }

    fileprivate func recordTaken() { state.withLock { $0.waiting -= 1 } }

    /// Returns false if the reader refuses the publisher. The event is then a dead letter.
    func admit() -> Bool {
        let reader = state.withLock { state in
            state.waiting += 1
            return state.reader
        }
        guard let reader, !ThreadState.current.pointee.sends.isPublishing else { return true }
        guard reader.isCalledFromOutsideFailedTree else {
            reader.recordArrival()
            return true
        }
        recordTaken()
        ActorHandle(reader).recordDeadLetter(.ended(.shutdown))
        return false
    }

    func recordDropped() {
        state.withLock {
            $0.waiting -= 1
            $0.dropped += 1
        }
    }
}
