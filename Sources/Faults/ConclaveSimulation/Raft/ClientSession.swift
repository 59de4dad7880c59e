internal import ConclaveRaft

/// Numbers the commands of a simulated client's session. One command at a time may be open.
struct ClientSession: Sendable {
    private let id: SessionID
    private var last: UInt64 = 0
    private var firstUnanswered: UInt64 = 1

    /// Nil if the registration failed. The cluster may still have registered a session, which expires.
    static func register(at server: RaftServer<RegisterMachine>) async -> ClientSession? {
        let result: Result<SessionID, RaftError> = await withCheckedContinuation { continuation in
            server.registerSession(SessionCompletion { continuation.resume(returning: $0) })
        }
        return (try? result.get()).map { ClientSession(id: $0) }
    }

    mutating func next() -> SessionCommand {
        last += 1
        return SessionCommand(session: id, sequence: last, firstUnanswered: firstUnanswered)
    }

    mutating func answered(_ label: SessionCommand) { firstUnanswered = label.sequence + 1 }
}
