/// The state of a channel: its values, and the senders and receivers that wait. A plain value.
///
/// The caller holds the channel's lock. If an action returns waiting tasks, the caller unlocks before resuming them.
///
/// The oldest values are in the *front*, a ring that the caller keeps. Receivers take them without this state.
///
/// Invariant: receivers wait only if no value or sender is waiting. Senders wait only if the buffer is full.
@usableFromInline
struct ChannelState<Element, Sender, Receiver> {
    /// The maximum number of waiting values. With 0, a sender hands its value to a receiver.
    @usableFromInline let capacity: Int
    @usableFromInline var buffer: Ring<Element> = Ring()
    /// The number of values in the front, or more.
    @usableFromInline var frontCount = 0
    @usableFromInline var senders: WaitingLine<(value: Element, sender: Sender)> = WaitingLine()
    @usableFromInline var receivers: WaitingLine<Receiver> = WaitingLine()
    @usableFromInline var isClosed = false
    /// How many values last moved to the front, up to 256.
    @usableFromInline var lastMoveCount = 0
    /// The lower count of the last two moves. In a steady stream, the next values need as much space.
    @usableFromInline var expectedCount = 0
    /// See `takePause`.
    @usableFromInline var pausesLeft = 0

    @usableFromInline typealias Ticket = UInt64

    init(capacity: Int) { self.capacity = capacity }

    /// Buffered values, excluding those of waiting senders. Exact if `frontCount` is.
    @inlinable var count: Int { frontCount + buffer.count }

    /// Whether a value waits outside of the front.
    @inlinable var hasValue: Bool { !buffer.isEmpty || !senders.isEmpty }

    /// Whether a task that cannot continue should try once more before it waits. With a large buffer, a running task at
    /// the other end makes space or values for many calls in less time than a suspension takes.
    @inlinable var favorsRetry: Bool { capacity >= 16 && senders.isEmpty && receivers.isEmpty }

    // MARK: Sending

    @usableFromInline
    enum SendAction {
        case stored
        /// The value goes to the receiver that has waited longest.
        case hand(Element, to: Receiver)
        /// There is no space. The sender keeps the value.
        case full(Element)
        /// The channel is closed. The sender keeps the value.
        case closed(Element)
    }

    @inlinable
    mutating func send(_ value: Element) -> SendAction {
        if isClosed { return .closed(value) }
        if let receiver = receivers.popFirst() { return .hand(value, to: receiver) }
        if count < capacity {
            buffer.append(value, expecting: expectedCount)
            return .stored
        }
        pausesLeft = 64
        return .full(value)
    }

    /// Whether a task that has stored a value should pause, so that the receivers free several places.
    ///
    /// If each send found one free place, both ends would miss the cache for each value. Only a sender that is ahead
    /// gains by this, so the pauses end soon after the last send that found no place. A pool of values never has one.
    /// The receivers of a small channel would run out of values.
    @inlinable
    mutating func takePause() -> Bool {
        guard pausesLeft > 0, count >= capacity, capacity >= 128, favorsRetry else { return false }
        pausesLeft -= 1
        return true
    }

    /// Queues a sender. Call this directly after `send` returned `full`, under the same lock.
    @inlinable
    mutating func wait(_ sender: Sender, with value: Element) -> Ticket { senders.join((value, sender)) }

    /// Removes a waiting sender. Returns nil if its value has been taken, or the channel has been closed.
    mutating func cancelSend(_ ticket: Ticket) -> (value: Element, sender: Sender)? { senders.leave(ticket) }

    // MARK: Receiving

    @usableFromInline
    enum ReceiveAction {
        /// The received value, and the waiting sender, if any, whose send has now completed.
        case take(Element, resume: Sender?)
        case empty
        case finished
    }

    @inlinable
    mutating func receive(through front: inout Ring<Element>) -> ReceiveAction {
        if front.isEmpty {
            expectedCount = min(buffer.count, lastMoveCount)
            lastMoveCount = min(buffer.count, 256)
            swap(&front, &buffer)
        }
        defer { frontCount = front.count }
        if let value = front.popFirst() {
            guard let waiting = senders.popFirst() else { return .take(value, resume: nil) }
            buffer.append(waiting.value)
            return .take(value, resume: waiting.sender)
        }
        if let waiting = senders.popFirst() { return .take(waiting.value, resume: waiting.sender) }
        return isClosed ? .finished : .empty
    }

    /// Queues a receiver. Call this directly after `receive` returned `empty`, under the same lock.
    @inlinable
    mutating func wait(_ receiver: Receiver) -> Ticket { receivers.join(receiver) }

    /// Removes a waiting receiver. Returns nil if it has received a value, or the channel has been closed.
    mutating func cancelReceive(_ ticket: Ticket) -> Receiver? { receivers.leave(ticket) }

    // MARK: Closing

    /// Refuses values from now on. Returns the tasks that wait, and the values that were not sent.
    mutating func close() -> (senders: [(value: Element, sender: Sender)], receivers: [Receiver]) {
        isClosed = true
        return (exchange(&senders, with: WaitingLine()).all, exchange(&receivers, with: WaitingLine()).all)
    }
}
