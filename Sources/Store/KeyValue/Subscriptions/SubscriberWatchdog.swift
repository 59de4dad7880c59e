import Conclave
import ConclaveRaft

/// Disconnects the subscribers of a server that no longer follows the log, so that they can move to another server.
///
/// The test is a linearizable read of this server's own store. It fails if the server is partitioned, removed, far
/// behind, or out of disk space. While there are no subscribers, the watchdog has no timer.
struct SubscriberWatchdog: Behavior {
    enum Message: RoutineMessage, Sendable {
        case subscriberArrived
        case check
        case checked(isCurrent: Bool)
    }

    /// Consecutive failures. There are several, so that an election disconnects no one.
    private static let failureLimit = 5

    private let service: KeyValueService
    private var failureCount = 0

    init(_ service: KeyValueService) { self.service = service }

    mutating func started(_ context: borrowing Context<Message>) { scheduleCheck(context) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .subscriberArrived:
            failureCount = 0
            scheduleCheck(context)
        case .check:
            let myself = context.myself
            service.server.read(ReadBarrier { myself.send(.checked(isCurrent: (try? $0.get()) != nil)) })
        case .checked(let isCurrent):
            failureCount = isCurrent ? 0 : failureCount + 1
            if failureCount >= Self.failureLimit || service.server.status.current.standing == .removed {
                service.hub.dropAllSubscribers()
            }
            scheduleCheck(context)
        }
    }

    private func scheduleCheck(_ context: borrowing Context<Message>) {
        guard service.hub.hasSubscribers(orWake: context.myself) else { return }
        context.after(service.limits.subscriberCheckInterval, send: .check)
    }
}
