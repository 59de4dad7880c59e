// One task sends with backpressure to mailboxes that have room.

import Conclave

extension Benchmark {
    static let sendToKeys = Benchmark(
        name: "send-keyed",
        title: "calls of sendWhenRoom from one task to 100 keyed actors",
        operations: 100_000,
        contenders: [.conclave { try await sendingToKeys($0) }],
        remark: "only Conclave has bounded mailboxes"
    )
}

private struct Seat: Behavior {
    func receive(_ number: consuming Int, _ context: borrowing Context<Int>) {}
}

private func sendingToKeys(_ count: Int) async throws -> Double {
    let system = ActorSystem("send-keyed")
    let options = SpawnOptions(mailbox: .bounded(1_000, overflow: .suspendSender))
    let seats = try system.spawn { KeyedActors(idleTime: .seconds(60), options: options) { (_: Int) in Seat() } }
    let result = try await rate(count) {
        for number in 0..<count { try await seats.sendWhenRoom(.to(number % 100, number)) }
    }
    await system.shutdown()
    return result
}
