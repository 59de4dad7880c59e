// A closure as a message, compared with a case of an enum.

import Conclave
import Foundation

extension Question {
    static let codeAsMessage = Question(
        name: "code-as-message",
        text: "What does it cost to send a closure instead of an enum case?",
        heading: "Actors",
        measure: { size in
            let results = try await medians(of: [sendCases, sendClosures]) { send in [try await send(size.transfers)] }
            let enumeration = results[0][0]
            let closure = results[1][0]
            // What a closure cannot do: reach another process.
            let order = Account.Order.deposit(5)
            let bytes = try JSONEncoder().encode(order)
            let balance = try await Part.remoteAccount.start(String(decoding: bytes, as: UTF8.self))
            guard balance == "5" else {
                throw WrongResult(description: "the other process has a balance of \(balance)")
            }
            return Finding(
                columns: ["Message", "Time for each"],
                rows: [
                    Finding.Row(name: "Case of an enum", values: [Finding.Value(amount: enumeration, unit: "ns")]),
                    Finding.Row(name: "Closure", values: [Finding.Value(amount: closure, unit: "ns")]),
                ],
                answer: """
                    An agent runs any function that a caller sends. Each closure took \(number(closure)) ns, \
                    \(comparison(closure, "long", enumeration)) a case of an enum. But a closure cannot leave its \
                    process. The enum's case was encoded in \(bytes.count) bytes, and an actor in another process \
                    handled it.
                    """
            )
        },
        file: #filePath
    )
}

extension Part {
    /// Sends an encoded order to an actor in this process, and returns the new balance.
    static let remoteAccount = Part(
        name: "remote-account",
        work: .task { arguments in
            let order = try JSONDecoder().decode(Account.Order.self, from: Data((arguments.first ?? "").utf8))
            let system = ActorSystem("remote")
            let account = try system.spawn { Account() }
            account.send(.order(order))
            return "\(try await account.ask { .balance($0) })"
        }
    )
}

private struct Account: Behavior {
    enum Order: Codable { case deposit(Int) }
    enum Message { case order(Order), balance(Reply<Int>) }
    var balance = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .order(.deposit(let amount)): balance += amount
        case .balance(let reply): reply(balance)
        }
    }
}

/// Returns the nanoseconds for each message until all have been handled.
@Sendable private func sendCases(_ count: Int) async throws -> Double {
    let system = ActorSystem("enum")
    let account = try system.spawn { Account() }
    let start = ContinuousClock.now
    for number in 0..<count { account.send(.order(.deposit(number))) }
    let balance = try await account.ask(timeout: .seconds(60)) { .balance($0) }
    return try await finish(system, count, start, balance)
}

@Sendable private func sendClosures(_ count: Int) async throws -> Double {
    let system = ActorSystem("closures")
    let account = Agent(0, in: system)
    let start = ContinuousClock.now
    for number in 0..<count { account.send { $0 += number } }
    let balance = try await account.get(timeout: .seconds(60))
    return try await finish(system, count, start, balance)
}

private func finish(
    _ system: ActorSystem,
    _ count: Int,
    _ start: ContinuousClock.Instant,
    _ balance: Int
) async throws -> Double {
    let time = seconds(since: start)
    await system.shutdown()
    guard balance == count * (count - 1) / 2 else { throw WrongResult(description: "a message was lost") }
    return time / Double(count) * 1e9
}
