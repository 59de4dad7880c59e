internal import Synchronization

/// An ask by an actor. The reply becomes a message to that actor.
///
/// Not generic, because looking up generic metadata would take a third of an ask's time.
@usableFromInline
final class PipedAsk: AskPromise, @unchecked Sendable {
    // SAFETY: only the asking actor uses `isWithdrawn`, and only `deinit` changes `write`. The rest is constant.

    /// Takes the value out of the outcome, and writes the asker's message. Without a destination, destroys the value.
    @usableFromInline typealias Writer = (AskOutcome, _ destination: UnsafeMutableRawPointer?) -> Void

    private let asker: ActorCell
    /// Nil if the asking incarnation was already over. The ask then has no effect on the actor.
    private let incarnation: UInt32?
    /// The asker receives no message before the answer, which therefore travels as system mail.
    private let holdsMailbox: Bool
    @exclusivity(unchecked) private var write: Writer?
    @exclusivity(unchecked) private var isWithdrawn = false
    /// The asker's, for the handler of the reply.
    private let baggage: Baggage?

    @usableFromInline
    init(from incarnation: IncarnationPointer, asking asked: borrowing ActorCell, holds: Bool, write: @escaping Writer)
    {
        asker = incarnation.pointee.cell
        holdsMailbox = holds
        self.write = write
        self.incarnation = incarnation.call { cell in
            if holds { cell.beginHold() }
            return cell.life.incarnation
        }
        if self.incarnation != nil { asker.lane?.pendingAsks.add(1, ordering: .relaxed) }
        baggage = asker.packBaggage()
        super.init(asking: asked)
    }

    /// Avoids recursive release, because the closure may own the token of another ask.
    deinit { ThreadState.current.release(write as Any) { write = nil } }

    /// Returns false if the ask has already failed, and the caller must not send a request.
    @usableFromInline
    func begin(timeout: Duration) -> Bool {
        guard asked !== asker else {
            fail(.selfCall)
            return false
        }
        allowWaiting()
        startTimer(timeout)
        return true
    }

    override func conclude(isAwaited: Bool) {
        withdrawRequest()
        let answer = Answer(self)
        guard let incarnation else { return }  // the answer is destroyed
        if holdsMailbox { asker.header.post(.answer(answer, incarnation: incarnation)) } else { asker.deliver(answer) }
    }

    func withdraw() {
        isWithdrawn = true
        guard settle() != nil else { return }
        if incarnation != nil { asker.lane?.pendingAsks.subtract(1, ordering: .relaxed) }
        if holdsMailbox, incarnation == asker.life.incarnation, asker.isHoldingMailbox { asker.require().holds -= 1 }
        cancelTimer()
        withdrawRequest()
    }

    /// Owns the timer, and the outcome until the asker receives it.
    private final class Answer: Signal {
        private let ask: PipedAsk

        init(_ ask: PipedAsk) { self.ask = ask }

        deinit {
            ask.cancelTimer()
            if let outcome = ask.outcome.take() { ask.write?(outcome, nil) }
        }

        override var baggage: Baggage? { ask.baggage }

        override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
            ask.asker.lane?.pendingAsks.subtract(1, ordering: .relaxed)
            guard !ask.isWithdrawn, ask.incarnation == ask.asker.life.incarnation, let write = ask.write,
                let outcome = ask.outcome.take()
            else { return false }
            write(outcome, destination)
            return true
        }
    }
}

extension ActorCell {
    var isHoldingMailbox: Bool { relations?.holds ?? 0 > 0 }

    fileprivate func beginHold() {
        require().holds += 1
        incarnation.pointee.needsAttention = true
    }

    /// Takes the answer to an ask that holds the mailbox. A late one is not received. It only ends its ask's counts.
    func receive(_ answer: Signal, askedBy asking: UInt32) {
        guard asking == life.incarnation, isHoldingMailbox else { return deliver(answer) }
        let relations = require()
        relations.holds -= 1
        relations.heldAnswers.append(answer.makeNode(ThreadState.current))
    }
}
