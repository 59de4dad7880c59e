import Conclave
import ConclaveFaultLanguage
import ConclaveHarness
import ConclaveLauncher
import ConclaveLinearizability
package import ConclaveProgram
import ConclaveStoreNode
import ConclaveSystem
import ConclaveText
import Foundation

/// Runs a cluster under faults, and prints the verdict.
package func runTorture(_ options: TortureOptions) async throws -> ExitCode {
    CurrentProcess.sealInheritedDescriptors()
    // If the parent process ignores this signal, `waitpid` would not report how a server ended.
    ProcessSignal.childEnded.restoreDefault()
    // The proxy has two sockets for each link.
    _ = try OpenFiles.makeSpace(forClients: options.clients + 2 * options.nodes * options.nodes)
    let signals = StopSignals()
    let interrupts = TortureRun.Interrupts()
    let watching = Task { [received = signals.received] in
        for await _ in received { (interrupts.first.isUp ? interrupts.second : interrupts.first).raise() }
    }
    defer { withExtendedLifetime(signals) { watching.cancel() } }

    let system = ActorSystem("torture", workers: 1)
    let result: Result<ExitCode, any Error> = await withCheckedContinuation { continuation in
        Thread.detachNewThread {
            continuation.resume(returning: Result { try torture(options, FaultProxy(in: system), interrupts) })
        }
    }
    await system.shutdown()
    return try result.get()
}

private func torture(_ options: TortureOptions, _ proxy: FaultProxy, _ interrupts: TortureRun.Interrupts) throws
    -> ExitCode
{
    let seed = options.seed ?? .random(in: 0..<1_000_000)
    let written = try options.planFile.map { try readPlan($0, for: options) }
    let directory = try makeRunDirectory(in: options.outputDirectory, seed: seed)
    let command = options.command(seed: seed)
    StandardStreams.writeOutput("\(command)\n\n")
    let run = try TortureRun(options, directory: directory, proxy: proxy, interrupts: interrupts)
    run.run(seed: seed, written: written)

    let availability = run.availability
    let judgement = run.archive.judgement
    let verdict = run.findings.verdict
    if verdict == .passed { for server in run.members { server.deleteData() } }
    let summary = "\(availability.gapTable)\n\(judgement.counts)\n\(run.findings.report(skipped: run.skipped))"
    let page = TimelinePage(
        title: "Torture: \(verdict.title)",
        body: """
            <pre>\("\(command)\n\n\(summary)".htmlEscaped)</pre>
            \(availability.html)
            <details><summary>Faults and elections</summary><pre>\(run.timeline.htmlEscaped)</pre></details>
            \(judgement.timeline?.section ?? "")
            """
    )
    let isWritten = writeReports([("\(directory)/timeline.html", page.html)])
    StandardStreams.writeOutput(
        """

        \(availability.plot)
        \(summary)
        history:  \(run.archive.path)
        timeline: \(directory)/timeline.html
        The servers' logs\(verdict == .passed ? "" : " and data") are in the same directory.

        """
    )
    return isWritten && run.archive.failure == nil ? verdict.exitCode : .ioError
}

private func readPlan(_ file: String, for options: TortureOptions) throws(CommandFailure) -> [PlanLine] {
    let input = InputFile(file)
    let plan = try input.parse(.faults) { (lines) throws(TextError) in
        try PlanLine.plan(lines, forProcesses: options.nodes, lasting: .seconds(options.seconds))
    }
    if plan.isEmpty { StandardStreams.warn("\(input.name) has no faults, so none will happen") }
    return plan
}

/// Always creates a new directory, so that a run never uses or deletes other files.
private func makeRunDirectory(in parent: String, seed: UInt64) throws(CommandFailure) -> String {
    try makeDirectory(parent, option: "--output")
    for number in 1...10_000 {
        let path = "\(parent)/seed-\(seed)" + (number == 1 ? "" : ".\(number)")
        do { try FileSystem.makeDirectory(path) } catch {
            if error == .fileExists { continue }
            throw CommandFailure(cannot: "create the directory \(path)", error)
        }
        return path
    }
    throw CommandFailure(code: .ioError, message: "\(parent) has too many runs; pass another --output DIR")
}
