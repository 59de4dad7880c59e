import Conclave
import ConclaveNet

// Keeps a client's input and output within the limits that all clients share.

// MARK: - Input that was read ahead: the client waits

extension ClientConnection {
    mutating func countReadAhead() {
        guard let io else { return }
        activity.inputBytes = unparsedBytes(io)
        // A proposal counts twice, because the log copies it. So clients wait before the server is overloaded.
        let proposedBytes = 2 * (inProgress?.proposedBytes ?? 0)
        let bytes = activity.inputBytes - partialCommandBytes + proposedBytes + (sendQueue?.forcedBytes ?? 0)
        mayReadAhead = readAhead.update(bytes: bytes, for: client) || state.labels.isNoEvict
    }

    /// The size of this client's next group of commands.
    var shareBytes: Int { service.pipelines.bytes(hasDeparted: isOutputLost) }

    /// Call this after `countReadAhead`.
    mutating func countPipeline() {
        var client: PipelineShares.Client?
        if let count = inProgress?.count {
            let isLong =
                count > Self.shortGroupCount || activity.inputBytes - partialCommandBytes >= Self.shortInputBytes
            client = isOutputLost ? .departed : isLong ? .pipelining : nil
        }
        guard client != countedAs else { return }
        service.pipelines.add(-1, exchange(&countedAs, with: client))
        service.pipelines.add(1, client)
    }

    private static let shortGroupCount = 64
    private static let shortInputBytes = 4 << 10

    /// Pauses reading while enough input is buffered. TCP then slows the client down.
    mutating func holdBack(_ io: ConnectionIO) {
        guard input != .ended else { return }
        if hasEnoughInput(io) {
            io.pauseInput()
            if !mayReadAhead, !isReceiveBufferLocked {
                service.onEvent(.paused(address: state.address))
                lockReceiveBuffer(true, io)
            }
            return
        }
        if io.isPaused { io.resumeInput() }
        if isReceiveBufferLocked, io.received.isEmpty, io.socket?.unreadBytes == 0 { lockReceiveBuffer(false, io) }
    }

    /// Otherwise megabytes of each waiting client's input would wait in the kernel, which charges them to the server.
    /// A locked buffer neither grows nor shrinks, until the server has read all of its input. Needs Linux 5.15.
    private mutating func lockReceiveBuffer(_ isLocked: Bool, _ io: ConnectionIO) {
        isReceiveBufferLocked = isLocked
        // A kernel without this option must still serve the client. After a lost connection, a read reports the loss.
        try? io.socket?.lockReceiveBuffer(isLocked)
    }

    /// False for an empty buffer, so that a client that reads its replies never depends on the others.
    private func hasEnoughInput(_ io: ConnectionIO) -> Bool {
        guard mayReadAhead else { return !io.received.isEmpty }
        guard state.isAuthenticated else { return io.received.count >= RESPLimits.unauthenticatedSizeBytes }
        return io.received.count >= (io.outgoing.isEmpty ? ClientLimits.readAheadBytes : service.unreadBytes)
    }
}

// MARK: - Unfinished commands and transactions: the client is disconnected

extension ClientConnection {
    /// Short ones count as 0, to avoid contention on the shared counter.
    private var unfinishedBytes: Int {
        let bytes = partialCommandBytes + state.transaction.sizeBytes
        return bytes > ClientLimits.smallInputBytes ? bytes : 0
    }

    /// Returns false if this client's unfinished input has grown while that of the others exceeds the limit. Pausing
    /// would not help, because the others may never complete their commands.
    mutating func admitUnfinishedInput() -> Bool {
        let bytes = unfinishedBytes
        guard bytes > countedUnfinishedBytes else { return true }
        let others = service.countUnfinished(bytes - countedUnfinishedBytes) - bytes
        countedUnfinishedBytes = bytes
        return others <= service.maximumInputBytes || state.labels.isNoEvict
    }

    mutating func releaseFinishedInput() {
        let bytes = unfinishedBytes
        guard bytes < countedUnfinishedBytes else { return }
        service.countUnfinished(bytes - countedUnfinishedBytes)
        countedUnfinishedBytes = bytes
    }

    /// Frees the input at once. The result tells the client why, after the replies to its earlier commands.
    mutating func evict(_ io: ConnectionIO) -> ConnectionState.Handling {
        service.onEvent(.evicted(address: state.address, .unfinishedInput))
        ignoreInput(io)
        parser = RESPParser()
        partialCommandBytes = 0
        state.transaction = Transaction()
        releaseFinishedInput()
        return .close(after: .failure(.tooMuchInput))
    }
}

// MARK: - Output in the kernel

extension ClientConnection {
    /// Lets the kernel take the output that waits, as far as the budget allows.
    mutating func growSendQueue(_ io: ConnectionIO, _ context: borrowing ShardContext) {
        var overdraft = SendQueue.Overdraft.none
        if mayReadAhead, io.received.count >= service.unreadBytes { overdraft = .forced }
        if !mayReadAhead, !io.received.isEmpty { overdraft = .shared }
        let now = context.now.nanoseconds
        do {
            while !io.outgoing.isEmpty, try sendQueue?.grow(overdraft: overdraft, now: now) == true {
                io.retryOutput()
                try io.flush()
            }
        } catch {
            loseOutput(io)
        }
    }

    mutating func scheduleSendQueueCheck(_ context: borrowing ShardContext) {
        guard sendQueue?.isLong == true, !isSendQueueCheckScheduled else { return }
        isSendQueueCheckScheduled = true
        context.after(SendQueue.checkInterval, send: .client(myself.slot, .checkSendQueue))
    }

    mutating func checkSendQueue() {
        isSendQueueCheckScheduled = false
        do { try sendQueue?.shrinkIfDrained() } catch { myself.send(.disconnect) }
    }
}
