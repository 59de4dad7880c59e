// What the benchmarks share.

import Conclave

/// Receives the numbers whose sum is a benchmark's result.
typealias Results = ActorRef<Int>

/// Starts a benchmark.
typealias Start = (ActorSystem, Results) async throws -> Void

/// Xorshift, the same in all three languages.
struct Random {
    var state: UInt32

    init(seed: Int) { state = UInt32(seed) }

    mutating func next(below limit: Int = 1 << 32) -> Int {
        state ^= state << 13
        state ^= state >> 17
        state ^= state << 5
        return Int(state) % limit
    }
}

/// Work that no compiler can remove. The seed must be positive.
func busy(_ steps: Int, seed: Int) {
    var random = Random(seed: seed)
    for _ in 0..<steps { _ = random.next() }
    precondition(random.state != 0)
}

/// Calls a function with each message.
struct Relay<Message>: Behavior {
    let handle: (Message) -> Void

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) { handle(message) }
}
