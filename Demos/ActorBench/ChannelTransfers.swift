// The transfers of the tour: each client has a channel, and the bank receives from all of them.

import Conclave

extension Benchmark {
    static let channel = Benchmark(
        name: "channel",
        title: "transfers that two tasks send to a third, which selects between their channels",
        operations: 1_000_000,
        granularity: 1_000 * clients,
        contenders: [
            .conclave { try await channelTransfers($0) }, .asyncStream(fraction: 4) { await streamTransfers($0) },
        ],
        remark: "async-stream has one stream for both tasks, and no limit"
    )
}

private let clients = 2

private struct Bank {
    private var balances = Array(repeating: 1_000, count: 1_000)
    private(set) var transfers = 0

    mutating func transfer(_ number: Int) {
        var dice = Dice(number)
        let amount = 1 + dice.roll(64)
        balances[dice.roll(1_000)] -= amount
        balances[dice.roll(1_000)] += amount
        transfers += 1
    }
}

private func channelTransfers(_ count: Int) async throws -> Double {
    let channels = (0..<clients).map { _ in Channel<Int>(capacity: 256) }
    return try await rate(count) {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for channel in channels {
                group.addTask {
                    for number in 0..<count / clients { try await channel.send(number) }
                    channel.close()
                }
            }
            var bank = Bank()
            let requests = channels.map { SelectCase.receive(from: $0) { $0 } }
            while let number = try await select(requests) { bank.transfer(number) }
            precondition(bank.transfers == count, "a transfer was lost")
        }
    }
}

private func streamTransfers(_ count: Int) async -> Double {
    let (stream, inbox) = AsyncStream.makeStream(of: Int.self)
    return await rate(count) {
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<clients {
                group.addTask { for number in 0..<count / clients { inbox.yield(number) } }
            }
            var bank = Bank()
            for await number in stream.prefix(count) { bank.transfer(number) }
            precondition(bank.transfers == count, "a transfer was lost")
        }
    }
}
