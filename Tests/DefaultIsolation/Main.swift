// Runs each product in a module whose default isolation is the main actor. `Scripts/rules/default-isolation` builds it.

import ConclaveHarness
import Foundation

/// Only ends a hang.
nonisolated let patience = Duration.seconds(120)

/// Ends the process if the caller is isolated. In the Swift 5 mode, nothing else would show that it races.
nonisolated func unisolated<Value>(
    _ value: Value,
    isolation: (any Actor)? = #isolation,
    file: StaticString = #fileID,
    line: UInt = #line
) -> Value {
    precondition(isolation == nil, "code of the main actor runs on a thread of the library", file: file, line: line)
    return value
}

nonisolated func expect(_ holds: Bool, file: StaticString = #fileID, line: UInt = #line) {
    precondition(holds, "a wrong result", file: file, line: line)
}

private func defaultIsolation() -> (any Actor)? { #isolation }

@main enum Main {
    static func main() async throws {
        precondition(defaultIsolation() != nil, "compile this program with -default-isolation MainActor")
        if let server = try HarnessEnvironment.current() { return try await serve(server) }
        let system = ActorSystem("isolation", instrument: Marks())
        try await runActors(in: system)
        try await runConnections(in: system)
        try await runModel(in: system)
        try await runCluster(in: system)
        await system.shutdown()
        try runSimulations()
        try await runHarness()
    }
}
