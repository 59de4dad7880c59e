// Fifteen benchmarks after the Savina suite (Imam and Sarkar, 2014). The programs in
// Scripts/peers/savina send the same messages. README.md lists the differences from the original.
// The program also runs the operations of Everyday.swift.

import Conclave
import Foundation

struct Tally: Behavior {
    let total: ActorRef<Int>
    var missing: Int
    var sum = 0

    mutating func receive(_ number: consuming Int, _ context: borrowing Context<Int>) {
        sum += number
        missing -= 1
        if missing == 0 { total.send(sum) }
    }
}

@main enum Savina {
    /// How a benchmark starts, how many numbers it reports, and their correct sum.
    typealias Benchmark = (start: Start, reports: Int, sum: Int)

    static func main() async throws {
        let suite: [String: Benchmark] = [
            "throughput": (Sink.start, Sink.actors, Sink.actors * Sink.messages),
            "creation": (OneShot.start, OneShot.actors, OneShot.actors),
            "fibonacci": (Fibonacci.start, 1, 317_811),
            "chameneos": (Mall.start, Mall.creatures, 2 * Mall.meetings),
            "dictionary": (Table.start, Table.clients, Table.clients * Table.requests),
            "buffer": (Buffer.start, Buffer.pairs, Buffer.pairs * Buffer.items * (Buffer.items + 1) / 2),
            "philosophers": (Arbitrator.start, Arbitrator.seats, Arbitrator.seats * Arbitrator.meals),
            "barber": (Street.start, 1, Street.haircuts),
            "smokers": (Arbiter.start, Arbiter.count, Arbiter.rounds),
            "logistic-map": (Series.start, Series.count, 6_387_832),
            "bank": (Account.start, Account.count, 37_378_623_228),
            "logistic-map-held": (HoldingSeries.start, Series.count, 6_387_832),
            "bank-held": (HoldingAccount.start, Account.count, 37_378_623_228),
            "radix-sort": (Stage.start, 1, Stage.values),
            "queens": (Master.start, 1, 365_596),
            "quicksort": (Sorter.start, 1, Sorter.values),
            "tree": (Root.start, 1, Node.nodes),
        ]
        let benchmarks = suite.merging(everyday) { first, _ in first }
        guard let name = CommandLine.arguments.dropFirst().first, let (start, reports, expected) = benchmarks[name]
        else {
            print("usage: savina \(benchmarks.keys.sorted().joined(separator: "|"))")
            exit(2)
        }
        let system = ActorSystem("savina", failureOutput: name == "restarts" ? .none : .standardError)
        let total = try Probe<Int>(in: system)
        let results = try system.spawn { Tally(total: total.ref, missing: reports) }
        let begin = ContinuousClock.now
        try await start(system, results)
        let sum = try await total.next(within: .seconds(100))
        let seconds = begin.duration(to: .now) / .seconds(1)
        print(sum == expected ? "\(name) \(seconds)" : "\(name): the result is \(sum), not \(expected)")
        exit(sum == expected ? 0 : 1)
    }
}
