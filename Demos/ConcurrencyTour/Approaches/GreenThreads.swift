// Green threads: Swift's tasks. The runtime runs many of them on a few kernel threads.

import Synchronization

extension Approach {
    static let greenThreads = Approach(
        name: "green-threads",
        heading: "Lightweight tasks",
        about: """
            A task is sequential code that can wait without holding a thread, so one process can run thousands of \
            them. Use tasks for work that mostly waits. State that tasks share still needs a lock or an owner, and a \
            task that blocks its thread delays other tasks.
            """,
        sum: { job in
            await withTaskGroup(of: Int.self) { group in
                for part in job.parts(16) { group.addTask { job.sum(of: part) } }
                return await group.reduce(0, +)
            }
        },
        transfer: { job in
            let bank = Bank()
            await withTaskGroup(of: Void.self) { group in
                for part in job.parts(8) {
                    group.addTask { for number in part { bank.apply(job.transfer(number)) } }
                }
            }
            return bank.balances.withLock { $0 }
        },
        converse: { job in
            await withTaskGroup(of: Void.self) { group in
                let (answers, outbox) = AsyncStream.makeStream(of: (number: Int, answer: Int).self)
                let inboxes = (0..<job.count).map { number in
                    let (messages, inbox) = AsyncStream.makeStream(of: Int.self)
                    group.addTask {
                        // The state is a local variable of the task, which lives as long as the conversation.
                        var state = 0
                        for await message in messages {
                            state = Conversations.reply(to: message, state: state)
                            outbox.yield((number, state))
                        }
                    }
                    return inbox
                }
                var last = Array(repeating: 0, count: job.count)
                for round in 0..<Conversations.rounds {
                    for (number, inbox) in inboxes.enumerated() { inbox.yield(job.message(to: number, round: round)) }
                    for await (number, answer) in answers.prefix(job.count) { last[number] = answer }
                }
                for inbox in inboxes { inbox.finish() }
                return last
            }
        },
        file: #filePath
    )
}

private final class Bank: Sendable {
    let balances = Mutex(Array(repeating: Transfers.openingBalance, count: Transfers.accounts))

    func apply(_ transfer: (from: Int, to: Int, amount: Int)) {
        balances.withLock { balances in
            balances[transfer.from] -= transfer.amount
            balances[transfer.to] += transfer.amount
        }
    }
}
