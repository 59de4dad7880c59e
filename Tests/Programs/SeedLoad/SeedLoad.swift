// Measures `Simulation.explore` for Scripts/bench/seeds. It must also compile with the last release.

import ConclaveCluster
import ConclaveSimulation
import Foundation
import Synchronization

private let payment = JobKind("payment", input: Int.self, outcome: Booking.Message.paid)

/// A seat that is held for ten seconds, while a job takes the payment.
private struct Booking: DurableBehavior {
    static let kind = "booking"
    enum Message: Codable {
        case book(cents: Int, Reply<Done>)
        case paid(JobOutcome<Done>)
        case holdEnded
    }
    var cents: Int?
    var payments = 0
    var isReleased = false

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .book(let price, let reply):
            reply()
            guard cents == nil else { return }
            cents = price
            try turn.start(payment, with: price)
            try turn.startTimer("hold", after: .seconds(10), send: .holdEnded)
        case .paid: payments += 1
        case .holdEnded: isReleased = payments == 0
        }
    }
}

/// A bank that ignores the key of a job, so that a repeated attempt takes the money again.
private final class CarelessBank: Sendable {
    private let charges = Mutex((count: 0, keys: Set<String>()))

    func charge(key: String) {
        charges.withLock {
            $0.count += 1
            $0.keys.insert(key)
        }
    }

    var hasChargedTwice: Bool { charges.withLock { $0.count > $0.keys.count } }
}

private enum Load: String, CaseIterable {
    /// Three servers under faults.
    case plain
    /// Also a condition that reads four keys after each step.
    case condition
    /// Like `plain`, but another condition finds a bug, so that each search fails and shrinks its failure.
    case failing
    /// Both conditions.
    case failingCondition = "failing-condition"
    /// The bug is found only at the end of a run, so no run can end early.
    case failingLate = "failing-late"

    var hasBug: Bool { self != .plain && self != .condition }

    private static let seats = ["1A", "1B", "2A", "2B"]

    func play(in simulation: Simulation) throws {
        let bank = CarelessBank()
        let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            try cluster.run(payment) { _, attempt in
                bank.charge(key: attempt.key)
                return Done()
            }
            return try cluster.host(Booking.self)
        }
        if self == .condition || self == .failingCondition {
            simulation.always("no seat is paid twice") {
                try Self.seats.allSatisfy { try servers.state(of: Booking.self, key: $0)?.payments ?? 0 <= 1 }
            }
        }
        if self == .failing || self == .failingCondition {
            simulation.always("no seat is charged twice") { !bank.hasChargedTwice }
        }
        servers.injectFaults(for: .seconds(20))
        try simulation.run {
            for (number, seat) in Self.seats.enumerated() {
                let bookings = servers.program(on: servers.servers[number % 3])
                _ = try? await bookings?.ask(seat) { .book(cents: 4_200, $0) }
                await simulation.sleep(for: .seconds(3))
            }
        }
        try simulation.advance(by: .seconds(20))
        if self == .failingLate, bank.hasChargedTwice { simulation.fail("a seat is charged twice") }
    }
}

@main struct SeedLoad {
    /// Prints the processor seconds for one seed, or for one failing search.
    static func main() throws {
        let arguments = Array(CommandLine.arguments.dropFirst())
        guard arguments.count == 2, let load = Load(rawValue: arguments[0]), let count = Int(arguments[1]), count > 0
        else {
            print("usage: SeedLoad \(Load.allCases.map(\.rawValue).joined(separator: "|")) COUNT")
            exit(2)
        }
        let start = clock()
        if load.hasBug {
            for search in 0..<count { findFailure(of: load, startingAt: UInt64(search) * 100) }
        } else {
            try Simulation.explore(seeds: count, load.play)
        }
        print(Double(clock() - start) / 1e6 / Double(count))
    }

    private static func findFailure(of load: Load, startingAt seed: UInt64) {
        do {
            try Simulation.explore(seeds: 100, startingAt: seed, load.play)
        } catch {
            if "\(error.cause)".contains("charged twice") { return }
            print(error)
        }
        print("the search from seed \(seed) on has not found the bug")
        exit(1)
    }
}
