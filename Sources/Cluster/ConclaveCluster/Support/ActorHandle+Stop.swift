import Conclave

extension ActorHandle {
    /// Returns when a local actor has received the messages that wait now or has ended, or when the task is cancelled.
    ///
    /// - Parameter isLast: `sendWhenRoom` throws from now on.
    func mailReceived(isLast: Bool = false) async {
        let (received, end) = AsyncStream<Never>.makeStream()
        keepBehindMail(MailMarker { end.finish() }, isLast: isLast)
        for await _ in received {}
    }

    /// Lets an actor with a bounded mailbox receive nothing until these have ended, so that it overtakes none of them.
    func pause(untilEndOf predecessors: [ActorHandle]) {
        setPaused(!predecessors.isEmpty)
        predecessors.first?.watch { _ in self.pause(untilEndOf: Array(predecessors.dropFirst())) }
    }

    /// Ends a local actor without its waiting mail. In a shutdown, the running handler gets a quarter of the time left.
    func hurry(in system: ActorSystem) {
        let now = system.clock.steadyNow
        let left = system.shutdownPlan?.deadline.map { $0 - min($0, now) } ?? 0
        hurry(within: min(.nanoseconds(left / 4), .seconds(1)))
    }
}
