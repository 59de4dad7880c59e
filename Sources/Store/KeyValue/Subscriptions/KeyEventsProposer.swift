import Conclave
import ConclaveRaft

/// Proposes this server's `notify-keyspace-events` until the log has a selection.
///
/// The cluster admits its first selection only when every member is known to read it. While one is down or has an older
/// build, a selection holds for its own server.
struct KeyEventsProposer: Behavior {
    enum Message: RoutineMessage, Sendable {
        case notAdmitted
        case retry
    }

    private let service: KeyValueService
    private var isRetrying = false

    init(_ service: KeyValueService) { self.service = service }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        if case .notAdmitted = message, isRetrying { return }
        let selection = service.hub.localKeyEvents
        isRetrying = selection != nil
        guard let selection else { return }
        // The hub shows the result.
        let batch = WriteBatch([.selectKeyEvents(selection)])
        service.server.propose(batch.bytes, CommandCompletion<KeyValueMachine> { _ in })
        context.after(.seconds(1), send: .retry)
    }
}
