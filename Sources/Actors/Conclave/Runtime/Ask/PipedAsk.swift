/// An ask by an actor. The reply becomes a message to that actor.
///
/// Not generic, because looking up generic metadata would take a third of an ask's time.
@usableFromInline
final class PipedAsk: AskPromise, @unchecked Sendable {
    // SAFETY: only the asking actor uses `writer` and the links of its list, until `deinit`. The rest is constant.

    /// Takes the value out of the outcome, and writes the asker's message.
    @usableFromInline typealias Writer = OwnedWriter<AskOutcome>

    private let asker: ActorCell
    /// The asking incarnation was already over, so the ask has no effect on the actor. Only `init` sets it.
    @exclusivity(unchecked) private var isAbandoned = false
    /// The asker receives no message before the answer, which therefore travels as system mail.
    private let holdsMailbox: Bool
    @exclusivity(unchecked) private var writer: Writer
    /// The type of the reply, to destroy one that is not received.
    private let valueType: Any.Type
    /// Whether the asker still wants the result.
    @exclusivity(unchecked) private var isListed = false
    /// The ask holds the mailbox, and the asker has taken its answer from the system mail.
    @exclusivity(unchecked) private var hasArrived = false
    @exclusivity(unchecked) private var newer: Unmanaged<PipedAsk>?
    @exclusivity(unchecked) private var older: Unmanaged<PipedAsk>?
    /// The asker's, for the handler of the reply.
    private let baggage: Baggage?

    /// - Parameter isFollowed: false if no keyed actor can get the token.
    @usableFromInline
    init(
        from incarnation: IncarnationPointer,
        asking asked: borrowing ActorCell,
        holds: Bool,
        isFollowed: Bool = true,
        valueType: Any.Type,
        writer: Writer
    ) {
        asker = incarnation.pointee.cell
        holdsMailbox = holds
        self.valueType = valueType
        self.writer = writer
        baggage = asker.packBaggage()
        super.init(asking: asked, isFollowed: isFollowed)
        allowWaiting()
        let result: Void? = incarnation.call { cell in
            // The result of an ask in `stopping` is never received. Such an ask is a last request, and must not be
            // cancelled as soon as it is sent.
            if cell.life.phase == .ending { return }
            if holds { cell.beginHold() }
            cell.require().asks.insert(self)
        }
        if result == nil { isAbandoned = true }
    }

    @inlinable @inline(__always)
    static func writer<Value, Message>(_ message: @escaping (Result<Value, any Error>) -> Message) -> Writer {
        Writer { outcome, destination in
            destination.initializeMemory(as: Message.self, to: message(outcome.map { NodePool.take(Value.self, $0) }))
        }
    }

    deinit { writer.release() }

    /// Returns false if the ask has already failed, and the caller must not send a request.
    @usableFromInline
    func begin(timeout: Duration) -> Bool {
        guard asked !== asker else {
            fail(.selfCall)
            return false
        }
        startTimer(timeout)
        if !isPending { cancelTimer() }  // the handler was abandoned meanwhile
        return true
    }

    override func conclude(isAwaited: Bool) {
        withdrawRequest()
        let answer = Answer(self)
        if isAbandoned { return }  // the answer is destroyed
        if holdsMailbox { asker.header.post(.answer(answer)) } else { asker.deliver(answer) }
    }

    func isAsked(by cell: ActorCell) -> Bool { asker === cell }

    /// Ends the ask, so that the asker receives no result. The caller has the asker's scheduling right.
    ///
    /// - Parameter isChosen: the actor has called `cancel`. Otherwise a request that waits for room is a dead letter.
    func withdraw(isChosen: Bool) {
        unlist()
        // The closure may own a reply token, whose error depends on why it is dropped. So it must not stay with an
        // answer in the mailbox.
        defer { writer.release() }
        guard cancel() else { return }
        cancelTimer()
        if withdrawRequest(), !isChosen { asked.publishDeadLetter(sender: nil, .mailboxFull(.suspendSender)) }
    }

    /// Returns false if the ask was not in the asker's list.
    @discardableResult
    private func unlist() -> Bool {
        guard isListed else { return false }
        let relations = asker.require()
        relations.asks.remove(self)
        relations.resourceOwner?.resultArrived()
        if holdsMailbox, let left = relations.answersBeforeStop {
            relations.answersBeforeStop = left - 1
            asker.incarnation.pointee.needsAttention = true
        }
        return true
    }

    /// The asks of one incarnation, which it retains. They are linked to each other, so that no change allocates.
    struct List {
        // SAFETY: `insert` retains an ask, and `remove` releases it.
        private var first: Unmanaged<PipedAsk>?
        /// How many of the asks hold the mailbox.
        private(set) var holdingCount = 0
        /// How many of those have their answer, which waits to be received.
        fileprivate var arrivedCount = 0

        /// Whether an ask that holds the mailbox has no answer yet.
        var blocksMailbox: Bool { arrivedCount < holdingCount }
        var isEmpty: Bool { first == nil }
        var newest: PipedAsk? { first?.takeUnretainedValue() }

        fileprivate mutating func insert(_ ask: PipedAsk) {
            ask.isListed = true
            ask.older = exchange(&first, with: .passRetained(ask))
            ask.older?._withUnsafeGuaranteedRef { [first] in $0.newer = first }
            if ask.holdsMailbox { holdingCount += 1 }
        }

        fileprivate mutating func remove(_ ask: PipedAsk) {
            ask.isListed = false
            ask.older?._withUnsafeGuaranteedRef { $0.newer = ask.newer }
            if let newer = ask.newer {
                newer._withUnsafeGuaranteedRef { $0.older = ask.older }
            } else {
                first = ask.older
            }
            if ask.holdsMailbox { holdingCount -= 1 }
            if ask.hasArrived { arrivedCount -= 1 }
            Unmanaged.passUnretained(ask).release()
        }
    }

    /// Owns the timer, and the outcome until the asker receives it.
    final class Answer: Signal {
        private let ask: PipedAsk

        init(_ ask: PipedAsk) { self.ask = ask }

        deinit {
            ask.cancelTimer()
            guard case .success(let node) = ask.outcome.take() else { return }
            func destroy<Value>(_ type: Value.Type) { _ = NodePool.take(type, node) }
            destroy(ask.valueType)
        }

        /// For an ask that holds the mailbox. Returns false if the asker no longer wants the result.
        func noteArrival() -> Bool {
            guard ask.isListed else { return false }
            ask.hasArrived = true
            ask.asker.require().asks.arrivedCount += 1
            return true
        }

        override var baggage: Baggage? { ask.baggage }

        override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
            guard ask.unlist(), let write = ask.writer.write, let outcome = ask.outcome.take() else { return false }
            write(outcome, destination)
            return true
        }
    }
}
