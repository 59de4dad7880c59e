import ConclaveNet

// Moves bytes between the socket and the buffers.

// MARK: - Input

extension ClientConnection {
    /// Returns the number of new bytes.
    mutating func readInput() -> Int {
        guard let io else { return 0 }
        let before = activity.receivedBytes
        switch io.receive(atMost: service.readAhead.isUsedUp ? ClientLimits.smallInputBytes : .max) {
        case .open(let newBytes):
            activity.receivedBytes += newBytes
            if newBytes > 0 { activity.readCount += 1 }
        case .ended: endInput()
        case .failed(let error):
            // A disconnected client may have left unread input, so keep reading until EOF.
            if error.operation != .send { endInput() }
            loseOutput(io)
        }
        if input == .ignored { io.received.removeAll() }
        return activity.receivedBytes - before
    }

    func unparsedBytes(_ io: ConnectionIO) -> Int { io.received.count + parser.unusedCount }

    mutating func endInput() {
        guard input == .open else { return }
        input = .ended
        io?.pauseInput()
    }

    mutating func ignoreInput(_ io: ConnectionIO) {
        input = .ignored
        io.received.removeAll()
    }

    mutating func takeNext(_ io: ConnectionIO) -> ConnectionState.Handling? {
        if let next = next.take() { return next }
        parser.isAuthenticated = state.isAuthenticated
        do {
            while input != .ignored {
                if let request = try parser.next() {
                    partialCommandBytes = 0
                    let followsAnother = hadMoreInput
                    hadMoreInput = unparsedBytes(io) > 0
                    return state.handle(request, isPipelined: followsAnother || hadMoreInput)
                }
                partialCommandBytes = parser.unusedCount
                guard admitUnfinishedInput() else { return evict(io) }
                if io.received.isEmpty { return nil }
                let chunk = [UInt8](io.received.bytes.prefix(Self.chunkBytes))
                io.received.removeFirst(chunk.count)
                parser.append(chunk)
            }
            return nil
        } catch {
            return .close(after: error.reply)
        }
    }
}

// MARK: - Output

extension ClientConnection {
    mutating func sendReplies(_ io: ConnectionIO) {
        activity.sentBytes += replies.bytes.count
        guard !isOutputLost else {
            replies = ReplyStream()
            return
        }
        do {
            try replies.bytes.withUnsafeBytes { try io.send($0) }
            replies.removeBytes()
        } catch {
            loseOutput(io)
        }
    }

    mutating func loseOutput(_ io: ConnectionIO) {
        isOutputLost = true
        replies = ReplyStream()
        io.discardOutput()
    }
}
