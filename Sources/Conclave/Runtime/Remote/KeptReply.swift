/// A reply that keeps its outcome until its maker takes it. No asker waits for it.
package struct KeptReply: Sendable {
    private final class Promise: AskPromise, @unchecked Sendable {
        // SAFETY: the thread that settles writes `outcome` before it concludes, and `take` reads it after that.
        @exclusivity(unchecked) var outcome: AskOutcome?

        override func conclude(_ outcome: AskOutcome, isAwaited: Bool) {
            self.outcome = outcome
            noteConclusion()
        }
    }

    fileprivate let token: ReplyToken

    package init(in root: ActorHandle) { token = ReplyToken(Promise(asking: root.cell, isFollowed: false)) }

    /// Returns nil if the reply was not called, and throws the error that it was called with. Later calls of it are
    /// discarded.
    ///
    /// SAFETY: call this exactly once, with the type of all replies that were made from this value.
    package func take<Value>(_ type: Value.Type) throws -> Value? {
        let promise = unsafeDowncast(token.promise, to: Promise.self)
        guard promise.settle() == nil else { return nil }
        // A handler may have passed the reply to another thread.
        var pause = Pause()
        while !promise.isConcluded { pause.wait() }
        guard let outcome = promise.outcome.take() else {
            preconditionFailure("a reply was settled without an outcome")
        }
        return NodePool.take(type, try outcome.get())
    }
}

extension Reply {
    package init(_ kept: KeptReply) { token = kept.token }
}
