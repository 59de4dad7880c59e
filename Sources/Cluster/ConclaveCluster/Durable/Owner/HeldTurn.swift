import Conclave
import ConclaveClusterState

/// What a turn handles.
enum TurnInput: Sendable {
    case call(Call)
    indirect case item(InboxItem)
    /// A turn whose result is known without the handler.
    indirect case decided(HeldTurn)

    var call: Call? {
        switch self {
        case .call(let call): call
        case .item: nil
        case .decided(let turn): turn.call
        }
    }

    var trace: String? {
        guard case .item(let item) = self else { return call?.trace }
        return item.trace.isEmpty ? nil : String(decoding: item.trace, as: UTF8.self)
    }
}

/// A turn that has run. Its outcome, notices and lines wait for its commit.
struct HeldTurn: Sendable {
    /// What a failure needs to know about an inbox item.
    struct Item {
        let id: UInt64
        let failures: UInt64
        let isSend: Bool

        init(_ item: InboxItem) {
            id = item.id
            failures = item.failures
            isSend = item.timer == nil
        }
    }

    var call: Call?
    var item: Item?
    var outcome: CallOutcome?
    var steps: [CommitStep] = []
    var notices: [Notice] = []
    var lines: [TurnLine] = []
    /// For the log, once the steps are committed.
    var warning: String?
    /// Whether the turn has run and failed.
    var hasFailed = false
    /// When its handler began. Nil if none has run and returned.
    var beganAt: Nanoseconds?
}

extension HeldTurn {
    /// The id of the send that this turn has handled without a failure.
    var handledSend: UInt64? {
        guard let item, item.isSend, case .consume? = steps.first else { return nil }
        return item.id
    }

    /// Without the state: a commit has only one.
    var sizeBytes: Int { steps.reduce(0) { $0 + ($1.changesState ? 0 : $1.sizeBytes) } }

    /// With the state, the answers, the notices and the lines.
    var memoryBytes: Int {
        var bytes = 0
        for index in steps.indices { bytes += steps[index].sizeBytes }
        for index in notices.indices { bytes += notices[index].sizeBytes }
        for index in lines.indices { bytes += lines[index].sizeBytes }
        if case .done(let answers)? = outcome { for case .value(let value) in answers { bytes += value.count } }
        return bytes
    }

    /// How a turn failed, which decides what happens to an inbox item.
    enum Failure: Equatable {
        /// Tried again after 1, 2, 4 and 8 s, and then set aside.
        case ordinary
        /// This build cannot read the message, so it keeps its place until another build can. If it is overdue,
        /// operators see it, and may discard it.
        case unreadable(isOverdue: Bool)
        /// The message is not at fault, so it waits as long as necessary.
        case obstacle
        /// Set aside at once.
        case fatal
    }

    /// A turn that changes nothing but the count of failures.
    init(call: Call?, item: Item?, failed outcome: CallOutcome, _ failure: Failure) {
        self.init(call: call, item: item, outcome: outcome)
        hasFailed = true
        guard let item else { return }
        let reason = reason
        if failure == .obstacle {
            steps = [.postpone(item.id, failures: 0, pause: Duration.seconds(5).microseconds)]
            warning = "has a message that must wait: " + reason
        } else if case .unreadable(let isOverdue) = failure {
            steps = [.postpone(item.id, failures: 0, pause: Duration.seconds(60).microseconds)]
            if isOverdue { steps.append(.flag(item.id, reason: reason.shortened)) }
            warning = "has a message that waits for another build\(isOverdue ? " or an operator" : ""): " + reason
        } else if failure == .fatal || item.failures + 1 >= DurableLimit.failures {
            steps = [.setAside(item.id, reason: reason.shortened)]
            warning = "has set a message aside: " + reason
        } else {
            // `DurableTable` relies on each pause being twice the previous one, so no pause may reach the maximum.
            let backoff = Backoff(minimum: .seconds(1), maximum: .seconds(86_400))
            let pause = backoff.delay(afterFailures: Int(item.failures))
            steps = [.postpone(item.id, failures: 1, pause: pause.microseconds)]
            warning = "will try a message again: " + reason
        }
        recordError()
    }

    /// Lets the commit store why the turn has failed.
    mutating func recordError() { steps.append(.recordError(storedReason)) }

    var storedReason: [UInt8] { reason.shortened }

    private var reason: String {
        switch outcome {
        case .thrown(let error): error.description
        case .failed(let error): error.description
        case .done, .moved, nil: preconditionFailure("the turn has not failed")
        }
    }

    init(_ input: TurnInput, failed outcome: CallOutcome, _ failure: Failure) {
        switch input {
        case .call(let call): self.init(call: call, item: nil, failed: outcome, failure)
        case .item(let item): self.init(call: nil, item: Item(item), failed: outcome, failure)
        case .decided(let turn): self = turn
        }
    }
}
