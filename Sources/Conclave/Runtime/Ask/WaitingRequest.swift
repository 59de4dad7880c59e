/// An ask's request that waits for room in a bounded mailbox. It is withdrawn when the ask ends first.
struct WaitingRequest {
    private let cell: ActorCell
    private let lane: BoundedLane
    private let waiter = RoomWaiter(nil)

    init(_ cell: ActorCell, _ lane: BoundedLane) {
        self.cell = cell
        self.lane = lane
    }

    func send(_ node: NodePointer) {
        if ThreadState.current.isDiscarding { return cell.send(node) }
        waiter.message = node
        // The result reaches the asker through its reply token.
        _ = cell.addOrWait(waiter, lane)
    }

    func withdraw() { cell.withdraw(waiter, lane) }
}

extension ActorCell {
    /// Nil unless the overflow policy is `suspendSender`.
    func makeWaitingRequest() -> WaitingRequest? {
        guard let lane, lane.overflow == .suspendSender else { return nil }
        return WaitingRequest(self, lane)
    }
}
