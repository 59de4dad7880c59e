import ConclaveInspector
import ConclaveTestSupport
import Foundation

@testable import ConclaveCommand
@testable import ConclaveLauncher

/// The command blocks, and the inspector answers in tasks.
private final class OwnThreads: TaskExecutor {
    static let shared = OwnThreads()

    func enqueue(_ job: UnownedJob) {
        Thread.detachNewThread { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}

/// Runs `conclave inspect` against an inspector whose password is "secret", and returns its output.
func inspect(_ words: [String], at inspector: Inspector) async throws -> String {
    let folder = try TemporaryDirectory.created()
    defer { withExtendedLifetime(folder) {} }
    try Data("secret".utf8).write(to: URL(filePath: folder["password"]))
    let line = words + ["-p", "\(inspector.address.port)", "--password-file", folder["password"]]
    return try await Task(executorPreference: OwnThreads.shared) {
        var hints = ""
        return try await runInspect(InspectOptions(ScannedArguments(line, subcommand: .inspect)), hints: &hints)
    }.value
}
