import ConclaveRaft
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveSimulation

@Suite("Replicas of a CodableStateMachine without a hash", .admitted(.computing)) struct CodableComparisonTests {
    private protocol Contents: Codable, Sendable {
        init(_ node: NodeID)
        mutating func add(_ number: Int)
    }

    private struct Machine<State: Contents>: CodableStateMachine {
        var state: State

        mutating func apply(_ command: Int) -> Int {
            state.add(command)
            return command
        }

        func answer(_ query: Int) -> Int { query }
    }

    /// Returns the violation. One node restarts from a snapshot.
    private func run<State: Contents>(_ type: State.Type) throws -> String? {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedCluster(simulation, nodes: 3) {
            $0.snapshotAfterEntries = 5
        } machine: {
            Machine(state: State($0))
        }
        do {
            try simulation.run {
                for number in 0..<12 { _ = try await cluster.submit(number, to: cluster.nodes[0]) }
                cluster.kill(cluster.nodes[1])
                try cluster.restart(cluster.nodes[1])
                await simulation.sleep(for: .seconds(1))
            }
        } catch SimulationError.violation(let violation) {
            return violation
        }
        return nil
    }

    private struct Popping: Contents {
        let node: UInt64
        var free = Set(0..<100)

        init(_ node: NodeID) { self.node = node.rawValue }
        mutating func add(_ number: Int) { _ = free.popFirst() }
    }

    private struct Listing: Contents {
        var numbers = Set(0..<100)
        var lists: [String: [Int]] = [:]

        init(_ node: NodeID) {}
        mutating func add(_ number: Int) { lists["all"] = Array(numbers) }
    }

    @Test("a machine that depends on a set's order fails, and the violation names the part")
    func diverging() throws {
        #expect(try run(Popping.self)?.contains(", in `state.free`") == true)
        #expect(try run(Listing.self)?.contains(", in `state.lists[][]`") == true)
    }

    private struct Nested: Contents {
        struct Point: Codable, Hashable { var x: Int, tags: Set<String> }
        enum Shape: Codable { case none, some(Set<Point>) }

        var shapes: [Point: [Shape]] = [:]
        var sets: Set<Set<Int>>?
        var odd: [Double] = [.nan, .infinity]
        var data = Data([1, 2, 3])

        init(_ node: NodeID) {}

        mutating func add(_ number: Int) {
            let points = (0..<3).map { Point(x: $0, tags: ["a", "b", "\(number)"]) }
            shapes[points[0]] = [.none, .some(Set(points))]
            sets = [Set(0...number), [-1, -2]]
        }
    }

    /// Hides its set in a string, and has properties that it does not encode.
    private struct Custom: Contents, HasUnstoredProperties {
        static let unstoredProperties: Set<String> = ["cache", "process"]
        var numbers: Set<Int> = []
        var cache: [Int] = []
        var process = UUID()

        init(_ node: NodeID) {}

        init(from decoder: any Decoder) throws {
            cache = try String(from: decoder).split(separator: ",").compactMap { Int($0) }
            numbers = Set(cache)
        }

        func encode(to encoder: any Encoder) throws {
            try numbers.map(String.init).joined(separator: ",").encode(to: encoder)
        }

        mutating func add(_ number: Int) { numbers.formUnion([number, number + 100]) }
    }

    private struct Local: Contents {
        let node: UInt64
        var process = UUID()
        var sum = 0

        init(_ node: NodeID) { self.node = node.rawValue }
        mutating func add(_ number: Int) { sum += number }
    }

    @Test("equal states pass, with nested sets, custom encoders and local properties")
    func equal() throws {
        #expect(try run(Nested.self) == nil)
        #expect(try run(Custom.self) == nil)
        #expect(try run(Local.self) == nil)
    }

    private struct Forgetful: Contents {
        enum CodingKeys: CodingKey { case sum }
        var sum = 0, count = 0

        init(_ node: NodeID) {}
        mutating func add(_ number: Int) { count += 1 }
    }

    @Test("a machine whose snapshot would lose a property fails, and the violation names it", .proves("types-20"))
    func lostProperty() throws { #expect(try run(Forgetful.self)?.contains("Forgetful.count") == true) }

    private class Base { var number = 0 }
    private final class Ring: Base { weak var next: Ring? }
    private enum Choice { case one, two, some(Int), other(Int) }

    @Test("differences are found in enums, optionals, keys and cycles of objects")
    func differences() {
        let pairs: [(Any, Any)] = [
            (Choice.one, Choice.two), (Choice.some(1), Choice.other(1)), (Choice.some(1), Choice.some(2)),
            ([Int?.none], [Int?.some(1)]), ([1: Choice.one], [2: Choice.one]), ([1, 2], [2, 1]), ([1], [1, 1]),
            (Data(count: 100), Data(count: 99) + [1]), (UUID(), UUID()), (Double.nan, 1.0),
        ]
        for (one, other) in pairs {
            #expect(ValueDifference.paths(between: one, and: other).count == 1, "\(one)")
            #expect(ValueDifference.paths(between: one, and: one).isEmpty, "\(one)")
        }
        let rings = [Ring(), Ring()]
        for ring in rings { ring.next = ring }
        #expect(ValueDifference.paths(between: rings[0], and: rings[1]).isEmpty)
        rings[1].number = 1
        #expect(ValueDifference.paths(between: rings[0], and: rings[1]) == ["number"])
    }
}
