// Promises: objects for results that arrive later.

extension Approach {
    static let promises = Approach(
        name: "promises",
        heading: "Promises",
        about: """
            A promise is an object for a result that arrives later. It passes errors on, and several promises can be \
            combined into one. Use promises for values that are computed once. They do not protect shared state, so \
            they do not fit the transfers, and the code that uses a result is still a callback.
            """,
        sum: { job in
            let parts = job.parts(16).map { part in Promise { job.sum(of: part) } }
            return try await Promise.all(parts).then { $0.reduce(0, +) }.value
        },
        converse: { job in
            // Each conversation is a chain of promises, one for the state after each message.
            var states = (0..<job.count).map { _ in Promise.value(0) }
            for round in 0..<Conversations.rounds {
                states = states.enumerated().map { number, state in
                    state.then { Conversations.reply(to: job.message(to: number, round: round), state: $0) }
                }
                _ = try await Promise.all(states).value
            }
            return try await Promise.all(states).value
        },
        file: #filePath
    )
}

extension Promise {
    /// The promise's value, for code that uses `await`.
    var value: Value {
        get async throws {
            try await withCheckedThrowingContinuation { continuation in whenSettled { continuation.resume(with: $0) } }
        }
    }
}
