import ConclaveCluster
package import ConclaveSimulation

/// A program for each server of a simulated `ActorCluster`, with its load and its checkers.
///
/// Checkers report a broken guarantee with `RunState.fail`.
protocol ActorWorkload: SeededWorkload {
    /// What one start of a server has set up.
    associatedtype Program: Sendable

    /// The weights of the faults that only this workload would notice.
    static var ownFaults: [FaultKind: Int] { get }

    init(_ runState: RunState)
    func configure(_ options: inout ActorClusterOptions)
    /// Calls `body`, which is the whole run, with the task-local values that the actors need.
    func surround(_ body: () throws -> RaftRunReport) rethrows -> RaftRunReport
    func setUp(_ cluster: ActorCluster, in process: SimulatedProcess) throws -> Program
    /// Starts one operation, and does not wait for it.
    func work(on program: Program, _ random: inout SimulationRandom)
    /// Called whenever time has passed.
    func check()
    /// Throws unless everything works and nothing is left over. Called after each repair, until it returns.
    /// - Parameter programs: of all members, which are up and connected.
    func verify(_ programs: [Program]) async throws
    /// Tests promises that hold only in a healthy cluster, and repairs its own faults. Called after `verify`.
    func probe(_ deployment: Deployment<Program>) async
}

extension WorkloadKind {
    /// Nil for the store and the registers.
    package var actorWorkload: (any SeededWorkload.Type)? {
        self == .actors ? RemoteWorkload.self : self == .durable ? DurableWorkload.self : nil
    }
}

/// A broken guarantee: the checker's name, and what it found.
struct Violation: Error {
    let checker: String
    let finding: String
}

extension SimulationRandom {
    mutating func number(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &self) }

    mutating func oneIn(_ count: Int) -> Bool { number(1...count) == 1 }

    mutating func milliseconds(_ range: ClosedRange<Int>) -> Duration { .milliseconds(number(range)) }

    /// A short time, one near the lease and the other time limits, or one beyond all of them.
    mutating func hangTime() -> Duration {
        milliseconds(
            pick([0...20, 20...800, 20...800] + Array(repeating: 800...4_000, count: 4) + [4_000...9_000]) ?? 0...0
        )
    }

    mutating func pick<Element>(_ elements: [Element]) -> Element? { elements.randomElement(using: &self) }
}
