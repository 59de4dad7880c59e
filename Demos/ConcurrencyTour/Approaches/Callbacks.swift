// Callbacks: one event loop, and functions that it calls with each result.

extension Approach {
    static let callbacks = Approach(
        name: "callbacks",
        heading: "Callbacks",
        about: """
            A function returns at once and passes its result to a callback later. One thread can serve thousands of \
            connections without locks. But each function that calls such a function needs a callback too, loops become \
            recursion, and a request never ends if its callback is forgotten.
            """,
        sum: { job in
            await withCheckedContinuation { end in
                let parts = job.parts(16)
                let loop = EventLoop((total: 0, missing: parts.count))
                for part in parts {
                    loop.offload {
                        job.sum(of: part)
                    } then: { state, sum in
                        state.total += sum
                        state.missing -= 1
                        if state.missing == 0 { end.resume(returning: state.total) }
                    }
                }
            }
        },
        transfer: { job in
            await withCheckedContinuation { end in
                let clients = job.parts(8)
                let loop = EventLoop(Bank(activeClients: clients.count))
                for client in clients {
                    transferAll(client, of: job, on: loop) { bank in
                        bank.activeClients -= 1
                        if bank.activeClients == 0 { end.resume(returning: bank.balances) }
                    }
                }
            }
        },
        converse: { job in
            await withCheckedContinuation { end in
                let loop = EventLoop(Array(repeating: 0, count: job.count))
                runRound(0, of: job, on: loop) { end.resume(returning: $0) }
            }
        },
        file: #filePath
    )
}

private struct Bank {
    var balances = Array(repeating: Transfers.openingBalance, count: Transfers.accounts)
    var activeClients: Int
}

/// A loop in callbacks: each transfer starts the next one.
private func transferAll(
    _ numbers: Range<Int>,
    of job: Transfers,
    on loop: EventLoop<Bank>,
    then callback: @escaping @Sendable (inout Bank) -> Void
) {
    loop.run { bank in
        guard let number = numbers.first else { return callback(&bank) }
        let (from, to, amount) = job.transfer(number)
        bank.balances[from] -= amount
        bank.balances[to] += amount
        transferAll(numbers.dropFirst(), of: job, on: loop, then: callback)
    }
}

private func runRound(
    _ round: Int,
    of job: Conversations,
    on loop: EventLoop<[Int]>,
    then callback: @escaping @Sendable ([Int]) -> Void
) {
    for number in 0..<job.count {
        loop.run { states in
            states[number] = Conversations.reply(to: job.message(to: number, round: round), state: states[number])
        }
    }
    loop.run { states in
        if round + 1 == Conversations.rounds { return callback(states) }
        runRound(round + 1, of: job, on: loop, then: callback)
    }
}
