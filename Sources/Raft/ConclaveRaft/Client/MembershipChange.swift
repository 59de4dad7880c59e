import Conclave

/// Makes one membership change, then stops. A child of the client's actor, so it also stops with the client.
struct MembershipChange: Behavior {
    enum Message: RoutineMessage, Sendable {
        case answered(AdminError?)
        case pauseOver
        case timeOver
        case cancelled
    }

    private let command: AdminCommand
    private let servers: [any ClientServer]
    private let timeout: Duration
    private let completion: ClientCompletion
    private let onEnd: @Sendable () -> Void
    private var request: ChangeRequest

    init(
        _ command: AdminCommand,
        _ servers: [any ClientServer],
        timeout: Duration,
        _ completion: ClientCompletion,
        onEnd: @escaping @Sendable () -> Void
    ) {
        self.command = command
        self.servers = servers
        self.timeout = timeout
        self.completion = completion
        self.onEnd = onEnd
        request = ChangeRequest(command, nodeCount: servers.count)
    }

    mutating func started(_ context: borrowing Context<Message>) {
        context.after(timeout, send: .timeOver)
        perform(request.begin(), context)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .answered(let error): perform(request.answered(error), context)
        case .pauseOver: perform(request.pauseOver(), context)
        case .timeOver: perform(.end(request.giveUp(isCancelled: false)), context)
        case .cancelled: perform(.end(request.giveUp(isCancelled: true)), context)
        }
    }

    private func perform(_ step: ChangeRequest.Step, _ context: borrowing Context<Message>) {
        switch step {
        case .ask(let node):
            let myself = context.myself
            servers[node].administrate(
                command,
                AdminCompletion { result in
                    switch result {
                    case .success: myself.send(.answered(nil))
                    case .failure(let error): myself.send(.answered(error))
                    }
                }
            )
        case .pause(let milliseconds): context.after(.milliseconds(milliseconds), send: .pauseOver)
        case .end(let outcome):
            completion.end(outcome.result.map { $0 })
            onEnd()
            context.stop()
        }
    }
}
