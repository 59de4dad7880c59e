// Measures the failing paths of each pattern with N and 10 N items, and checks that their cost grows linearly.
//
// The limit on the delay of another timer is for a release build.

import ConclaveCluster
import Foundation

/// One way in which many items fail.
struct Shape: Sendable {
    let name: String
    let run: @Sendable (Trial) async throws -> Void

    init(_ name: String, _ run: @escaping @Sendable (Trial) async throws -> Void) {
        self.name = name
        self.run = run
    }
}

@main struct FailingLoad {
    private static let growthLimit = 3.0
    private static let lateMillisecondsLimit = 50.0

    static func main() async {
        var words = CommandLine.arguments.dropFirst()
        let given = words.first.flatMap { Int($0) }
        if given != nil { words.removeFirst() }
        let count = given ?? 500
        let all = Shape.ofActors + Shape.ofPatterns + Shape.ofCluster
        let shapes = all.filter { shape in words.isEmpty || words.contains { shape.name.contains($0) } }
        guard (10...900).contains(count), !shapes.isEmpty else {
            print("usage: FailingLoad [N] [PART-OF-A-NAME...]")
            print("N is from 10 to 900, so that 10 N items fit into the queues of a cluster. The default is 500.")
            exit(2)
        }
        say("| shape | processor µs for one of \(count) | of \(10 * count) | growth | another timer is late, ms |")
        say("|---|---|---|---|---|")
        var misses: [String] = []
        for shape in shapes {
            do { try await compare(shape, count) } catch { misses.append("\(shape.name): \(error)") }
        }
        for miss in misses { say("FAILED: \(miss)") }
        exit(misses.isEmpty ? 0 : 1)
    }

    private static func compare(_ shape: Shape, _ count: Int) async throws {
        let few = try await Trial.run(shape, count: count)
        let many = try await Trial.run(shape, count: 10 * count)
        let growth = many.microseconds / few.microseconds
        let late = max(few.lateMilliseconds, many.lateMilliseconds)
        let cells = [few.microseconds, many.microseconds, growth, late].map { String(format: "%.1f", $0) }
        say("| \(shape.name) | \(cells.joined(separator: " | ")) |")
        try require(growth <= growthLimit, "an item costs more than \(growthLimit) times as much")
        try require(late <= lateMillisecondsLimit, "another timer is more than \(lateMillisecondsLimit) ms late")
    }

    private static func say(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }
}

struct Failure: Error, CustomStringConvertible {
    var description = "a planned failure"
}

func require(_ condition: Bool, _ problem: @autoclosure () -> String) throws {
    if !condition { throw Failure(description: problem()) }
}
