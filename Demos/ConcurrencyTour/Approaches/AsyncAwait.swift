// async/await: functions that suspend until a result is available. Swift's own actors hold the shared state.

import Conclave

extension Approach {
    static let asyncAwait = Approach(
        name: "async-await",
        heading: "Async functions",
        about: """
            An async function reads like ordinary code, but holds no thread while it waits. Use async functions for \
            requests that wait for several others. Callers that need the result must be async too, and shared state \
            may change during an `await`.
            """,
        sum: { job in await add(job, job.vector.indices) },
        transfer: { job in
            let bank = Bank()
            await withTaskGroup(of: Void.self) { group in
                for part in job.parts(ActorSystem.processorCount) {
                    group.addTask {
                        for number in part {
                            let (from, to, amount) = job.transfer(number)
                            await bank.transfer(amount, from: from, to: to)
                        }
                    }
                }
            }
            return await bank.balances
        },
        converse: { job in
            let conversations = (0..<job.count).map { _ in Conversation() }
            var answers: [Int] = []
            for round in 0..<Conversations.rounds {
                answers = await withTaskGroup(of: (Int, Int).self) { group in
                    for (number, conversation) in conversations.enumerated() {
                        group.addTask { (number, await conversation.say(job.message(to: number, round: round))) }
                    }
                    return await group.reduce(into: Array(repeating: 0, count: job.count)) { $0[$1.0] = $1.1 }
                }
            }
            return answers
        },
        file: #filePath
    )
}

/// Adds both halves concurrently.
private func add(_ job: Sum, _ part: Range<Int>) async -> Int {
    if part.count <= job.vector.count / 16 { return job.sum(of: part) }
    let middle = part.lowerBound + part.count / 2
    async let left = add(job, part.lowerBound..<middle)
    async let right = add(job, middle..<part.upperBound)
    return await left + right
}

private actor Bank {
    var balances = Array(repeating: Transfers.openingBalance, count: Transfers.accounts)

    func transfer(_ amount: Int, from: Int, to: Int) {
        balances[from] -= amount
        balances[to] += amount
    }
}

private actor Conversation {
    var state = 0

    func say(_ message: Int) -> Int {
        state = Conversations.reply(to: message, state: state)
        return state
    }
}
