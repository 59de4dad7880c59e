// A reply stays in its sender's table, and its number travels. The receiver makes a reply that relays its outcome.

import Conclave

extension Session {
    // MARK: Replies that the peer owes

    func openReply(_ number: UInt64) -> (any OpenReply)? { state.withLock { $0.replies[number] } }

    func takeReply(_ number: UInt64) -> (any OpenReply)? { state.withLock { $0.replies.removeValue(forKey: number) } }

    /// Removes the replies whose asks have timed out, were cancelled, or were answered through another copy.
    func sweep() {
        let over = state.withLock { state in state.replies.compactMap { $0.value.isAwaited ? nil : $0.key } }
        for number in over.sorted() {
            // Released outside the lock: the reply may own the asker's closure, and all that it has captured.
            _ = update { state in
                // The request may still wait in any sender's lane, and its cancel must not overtake it.
                post(.cancel(reply: number), .afterAll, &state)
                return state.replies.removeValue(forKey: number)
            }
        }
    }

    // MARK: Replies that this server owes

    func makeReply<Value: Encodable>(_ number: UInt64, nanoseconds: UInt64) throws(RemoteError) -> Reply<Value> {
        let (reply, relay) = Reply<Value>.relayed(in: directory.root) { self.relay($0, number) }
        let isAdded = state.withLock { state in
            // The peer frees a number before its cancel arrives, so this table may be larger than the peer's.
            guard state.phase == .open, state.relays[number] == nil,
                state.relays.count < 2 * directory.options.openReplyLimit
            else { return false }
            state.relays[number] = (relay, nil)
            return true
        }
        guard isAdded else {
            relay.expire()
            throw RemoteError(typeName: "TooManyReplies", text: "the receiving server owes too many replies")
        }
        relay.limit(to: .nanoseconds(nanoseconds))
        return reply
    }

    /// The asker no longer waits.
    func expire(_ number: UInt64) {
        state.withLock { $0.relays[number]?.relay }?.expire()
        // The entry is still there if the encoding of its value has trapped.
        endRelay(number) { _ in }
    }

    private func relay<Value: Encodable>(_ outcome: RelayedOutcome<Value>, _ number: UInt64) {
        switch outcome {
        case .value(let value):
            do {
                let outgoing = try OutgoingMessage(value, for: self)
                var hasCapacity = true
                endRelay(number) { state in
                    hasCapacity = post(outgoing, toReply: number, &state)
                    if !hasCapacity {
                        post(.thrown(reply: number, .other(.replyRefused)), .after(outgoing.sender), &state)
                    }
                }
                if !hasCapacity {
                    directory.root.recordDeadLetter(
                        for: "/\(server)",
                        of: Value.self,
                        .failed(RemoteError.replyRefused),
                        isReported: true
                    )
                }
            } catch {
                directory.root.recordDeadLetter(for: "/\(server)", of: Value.self, .failed(error), isReported: true)
                endRelay(number, with: .thrown(reply: number, .other(error)))
            }
        case .thrown(let error): endRelay(number, with: .thrown(reply: number, TravelingError(error, pack)))
        case .dropped(let error): endRelay(number, with: .dropped(reply: number, error.mapError(pack)))
        case .expired: endRelay(number) { _ in }
        }
    }

    private func endRelay(_ number: UInt64, with record: FrameRecord) {
        let order = Order.after(ActorHandle.current)
        var bytes: [UInt8] = []
        record.write(to: &bytes)
        endRelay(number) { state in
            let fits = hasCapacity(forReply: record, sizeBytes: bytes.count, order, state)
            post(fits ? record : .thrown(reply: number, .other(.replyRefused)), order, &state)
        }
    }

    private func endRelay(_ number: UInt64, answer: (inout State) -> Void) {
        let ended = update { state in
            answer(&state)
            return state.relays.removeValue(forKey: number)
        }
        ended?.request?.message.withdraw()
    }
}

extension RemoteError {
    fileprivate static let replyRefused = RemoteError(
        typeName: "ReplyRefused",
        text: "the actor has replied, but too many replies wait for this server. Ask for less at a time"
    )
}
