// The three jobs that every approach does, with results that reveal any lost or repeated update.

import ConclaveSeededRandom

/// How much work the tour does.
struct Size: Sendable {
    /// The length of the vector in `Sum`.
    var numbers: Int
    /// The number of transfers in `Transfers`.
    var transfers: Int
    /// The number of conversations that are open at the same time in `Conversations`.
    var conversations: Int

    static let full = Size(numbers: 100_000_000, transfers: 1_000_000, conversations: min(10_000, threadLimit))
    /// For tests: shows that everything works, and measures nothing.
    static let small = Size(numbers: 100_000, transfers: 10_000, conversations: 50)
}

/// The jobs, by name.
enum Job: CaseIterable {
    case sum
    case transfers
    case conversations

    var title: String {
        switch self {
        case .sum: "sum a large vector on all cores"
        case .transfers: "transfer money between accounts that several workers share"
        case .conversations: "hold thousands of conversations at the same time, each with its own state"
        }
    }
}

/// The input of the jobs.
struct Jobs: Sendable {
    let sum: Sum
    let transfers: Transfers
    let conversations: Conversations

    init(_ size: Size) {
        sum = Sum(count: size.numbers)
        transfers = Transfers(count: size.transfers)
        conversations = Conversations(count: size.conversations)
    }
}

/// Job (a): the sum of a large vector, on all cores. It has no shared state.
struct Sum: Sendable {
    let vector: [UInt8]

    init(count: Int) {
        vector = [UInt8](unsafeUninitializedCapacity: count) { memory, initialized in
            for index in 0..<count { memory[index] = UInt8(truncatingIfNeeded: index &* 31 &+ index >> 8) }
            initialized = count
        }
    }

    /// Equal parts of the vector, for example one for each core.
    func parts(_ count: Int) -> [Range<Int>] {
        (0..<count).map { vector.count * $0 / count..<vector.count * ($0 + 1) / count }
    }

    func sum(of part: Range<Int>) -> Int {
        vector.withUnsafeBufferPointer { numbers in
            var total = 0
            for index in part { total &+= Int(numbers[index]) }
            return total
        }
    }

    func isCorrect(_ total: Int) -> Bool { total == sum(of: vector.indices) }
}

/// Job (b): transfers between accounts, by several workers at once. Each changes two accounts, so the accounts are
/// shared state under contention.
struct Transfers: Sendable {
    static let accounts = 1_000
    static let openingBalance = 1_000
    let count: Int

    /// The transfer with this number. `from` and `to` differ. Balances may become negative, so the order does not
    /// matter.
    func transfer(_ number: Int) -> (from: Int, to: Int, amount: Int) {
        // Any thread can compute any transfer.
        var generator = SplitMix64(seed: UInt64(number))
        let bits = generator.next()
        let from = Int(bits % UInt64(Self.accounts))
        let to = (from + 1 + Int(bits >> 20 % UInt64(Self.accounts - 1))) % Self.accounts
        return (from, to, 1 + Int(bits >> 40 & 63))
    }

    /// Each worker's range of transfer numbers.
    func parts(_ workers: Int) -> [Range<Int>] {
        (0..<workers).map { count * $0 / workers..<count * ($0 + 1) / workers }
    }

    /// Whether every account has the expected final balance. Detects even one lost update.
    func areCorrect(_ balances: [Int]) -> Bool {
        var expected = Array(repeating: Self.openingBalance, count: Self.accounts)
        for number in 0..<count {
            let (from, to, amount) = transfer(number)
            expected[from] -= amount
            expected[to] += amount
        }
        return balances == expected
    }
}

/// Job (c): many conversations that are open at the same time, each with its own state. In each round every
/// conversation gets one message, and the next round starts when all have answered.
struct Conversations: Sendable {
    static let rounds = 5
    let count: Int

    /// The message to a conversation in a round.
    func message(to conversation: Int, round: Int) -> Int { conversation &* 7 &+ round }

    /// The state of a conversation after a message. It is also the answer. It depends on all earlier messages and
    /// their order.
    static func reply(to message: Int, state: Int) -> Int { (state &* 31 &+ message) % 1_000_003 }

    /// Whether these are the last answers of all conversations.
    func areCorrect(_ answers: [Int]) -> Bool {
        answers
            == (0..<count).map { conversation in
                (0..<Self.rounds).reduce(0) { state, round in
                    Self.reply(to: message(to: conversation, round: round), state: state)
                }
            }
    }
}
