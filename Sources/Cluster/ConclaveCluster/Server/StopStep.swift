import Conclave
import ConclaveClusterState

/// Delays the end of its parent and its earlier siblings by a step, whose timeout is one lease.
struct StopStep: AsyncBehavior {
    let local: LocalServer
    let step: @Sendable (_ timeout: Duration) async throws -> Void

    func receive(_ message: consuming Never, _ context: borrowing Context<Never>) async {}

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Never>) async throws {
        try? await step(.nanoseconds(local.times.lease))
    }
}
