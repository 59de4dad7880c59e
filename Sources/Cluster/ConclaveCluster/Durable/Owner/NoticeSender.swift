import Conclave
import ConclaveClusterState

/// Delivers the messages of committed turns to names, groups and singletons, in order.
struct NoticeSender: AsyncBehavior {
    let local: LocalServer
    var lookups = NameLookups()

    mutating func receive(_ message: consuming Notice, _ context: borrowing Context<Notice>) async {
        let notice = consume message
        // Frees its capacity in the `CallBudget`, which a singleton's router may need for it.
        _ = context.myself.takeNote()
        do { try await notice.deliver(notice.releasedAt, &lookups) } catch {
            local.recordDeadLetter(for: notice.recipient, of: notice.type, error)
        }
    }
}
