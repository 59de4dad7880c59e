/// A reply that keeps its outcome until its maker takes it. No asker waits for it.
package struct KeptReply: Sendable {
    fileprivate let token: ReplyToken

    package init(in root: ActorHandle) { token = ReplyToken(AskPromise(asking: root.cell, isFollowed: false)) }

    /// Returns nil if the reply was not called, and throws the error that it was called with. Later calls of it are
    /// discarded.
    ///
    /// SAFETY: call this exactly once, with the type of all replies that were made from this value.
    package func take<Value>(_ type: Value.Type) throws -> Value? {
        guard token.promise.settle() == nil else { return nil }
        token.promise.awaitConclusion()  // a handler may have passed the reply to another thread
        return NodePool.take(type, try token.promise.takeOutcome())
    }
}

extension Reply {
    package init(_ kept: KeptReply) { token = kept.token }
}
