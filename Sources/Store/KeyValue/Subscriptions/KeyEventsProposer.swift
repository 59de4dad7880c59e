import Conclave
import ConclaveRaft

/// Proposes an announced `notify-keyspace-events` until the store has it.
///
/// A leader whose baseline is below `KeyEventSelection.version` admits no first selection while a member is down.
/// Servers then know the selection only from its announcement, which no snapshot keeps.
struct KeyEventsProposer: Behavior {
    enum Message: RoutineMessage, Sendable {
        case announced
        case retry
    }

    private let service: KeyValueService
    private var isRetrying = false

    init(_ service: KeyValueService) { self.service = service }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        if case .announced = message, isRetrying { return }
        let service = service
        isRetrying = service.information.store.announcedKeyEvents != nil
        guard isRetrying else { return }
        // The read comes first, because a server that replays its log may not know a later selection yet.
        service.read([.length(key: [])]) { result in
            guard case .success = result, let selection = service.information.store.announcedKeyEvents else { return }
            let batch = WriteBatch([.selectKeyEvents(selection)])
            service.server.propose(batch.bytes, CommandCompletion<KeyValueMachine> { _ in })
        }
        context.after(.seconds(1), send: .retry)
    }
}
