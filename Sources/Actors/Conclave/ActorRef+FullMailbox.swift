extension ActorRef {
    /// Sends `message` and returns nil, or returns the message if the mailbox is full.
    ///
    /// ```swift
    /// let bounded = SpawnOptions(mailbox: .bounded(100, overflow: .rejectNewest))
    /// let donations = try system.spawn("donations", options: bounded) { Account() }
    /// if donations.offer(.deposit(5)) != nil { print("busy, try again later") }
    /// ```
    ///
    /// `dropOldest` and `fail` never return a message: they make space or fail the receiver. A message to an actor that
    /// has ended becomes a dead letter.
    ///
    /// `KeyedActors` and durable actors also return the message if its key has no capacity. Durable actors return one
    /// that they can never take, too: if it is invalid, or if their server stops. So limit the retries.
    @inlinable
    public func offer(_ message: consuming sending Message) -> sending Message? {
        if cell.header.pointee.isMapped {
            let kept = Transferred(message)
            return offerMapped(kept) ? nil : kept.value
        }
        let node = makeNode(message)
        if cell.offer(node) { return nil }
        let rejected = node.payload.assumingMemoryBound(to: Message.self).move()
        NodePool.free(node, ThreadState.current)
        return Transferred(rejected).value
    }

    /// Sends `message`, waiting in line for capacity if the mailbox is full.
    ///
    /// ```swift
    /// for amount in amounts { try await account.sendWhenRoom(.deposit(amount)) }
    /// ```
    ///
    /// Senders are served in order of arrival, and each task's messages arrive in the order sent. Waits with every
    /// overflow rule except `dropOldest`, which makes space at once.
    ///
    /// If it returns, only the receiver's end, a failure or a stated limit can lose the message. <doc:ActorRules> has
    /// the table for each kind of reference, under *Sending*.
    ///
    /// For `KeyedActors` and durable actors, it also waits for room at the key. A cancellation ends that second wait
    /// without an error, because the message stays on its way. A cancelled task can leave one mailbox of messages on
    /// their way to a key of `KeyedActors`. Without that room, and for durable actors, its next call throws.
    ///
    /// - Throws: `SendError.ended` if the actor has ended, ends before there is free space, or is finishing its mail
    ///   before it ends; the message becomes a dead letter. `CancellationError` if the mailbox is bounded and the task
    ///   is cancelled first, or if the caller is an abandoned handler; the message is lost. `RemoteError` if the
    ///   message cannot travel to another server, and `ClusterError` if durable actors cannot take it.
    @inlinable @inline(__always)
    public func sendWhenRoom(_ message: consuming sending Message) async throws {
        if let pending = try beginSend(message) { try await pending.finish() }
    }

    /// Never inlined: the task may resume on another thread, and the compiler must not reuse the old thread's state.
    @inlinable @inline(never)
    func beginSend(_ message: consuming sending Message) throws -> PendingSend? {
        try cell.beginSend(makeNode(message))
    }
}
