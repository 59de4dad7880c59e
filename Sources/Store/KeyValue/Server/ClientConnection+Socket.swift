import ConclaveNet

// Moves bytes between the socket and the buffers, within the limits for a client.

// MARK: - Input

extension ClientConnection {
    /// Returns the number of new bytes.
    mutating func readInput() -> Int {
        guard let io else { return 0 }
        let before = activity.receivedBytes
        switch io.receive() {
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

    /// Pauses reading while enough input is buffered. TCP then slows the client down.
    func holdBack(_ io: ConnectionIO) {
        guard input != .ended else { return }
        let limit = io.outgoing.isEmpty ? ClientLimits.readAheadBytes : service.unreadBytes
        if io.received.count >= (state.isAuthenticated ? limit : RESPLimits.unauthenticatedSizeBytes) {
            io.pauseInput()
        } else if io.isPaused {
            io.resumeInput()
        }
    }

    /// Disconnects this client if its buffered input grows while the other clients' total exceeds the limit. Pausing
    /// would not help, because the other clients may never complete their commands.
    mutating func countInput() {
        guard let io else { return }
        activity.inputBytes = unparsedBytes(io)
        let bytes = activity.inputBytes + state.transaction.sizeBytes
        // Clients with little input are not counted, to avoid contention on the shared counter.
        guard max(bytes, countedInput) > ClientLimits.smallInputBytes else { return }
        let others = service.countInput(bytes - countedInput) - bytes
        let isGrowing = bytes > countedInput
        countedInput = bytes
        guard isGrowing, others > service.maximumInputBytes, !state.labels.isNoEvict else { return }
        if inProgress == nil, unanswered == nil, refused == nil, next == nil, replies.isEncoded {
            replies.add(.failure(.tooMuchInput), state.version)
        }
        ignoreInput(io)
        parser = RESPParser()
        state.transaction = Transaction()
        service.countInput(-countedInput)
        countedInput = 0
    }

    mutating func takeNext(_ io: ConnectionIO) -> ConnectionState.Handling? {
        if let next = next.take() { return next }
        parser.isAuthenticated = state.isAuthenticated
        do {
            while input != .ignored {
                if let request = try parser.next() { return state.handle(request) }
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

    private mutating func loseOutput(_ io: ConnectionIO) {
        isOutputLost = true
        replies = ReplyStream()
        io.discardOutput()
    }
}
