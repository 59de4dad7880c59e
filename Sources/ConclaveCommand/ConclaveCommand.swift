import ConclaveAdmin
import ConclaveLauncher
import ConclaveProgram
package import ConclaveRaft
import ConclaveSimulation
import ConclaveSimulator
import ConclaveStoreNode
import ConclaveTorture

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

package enum ConclaveCommand {
    /// - Parameter probe: lets a test program plant a bug in its servers. Always nil in `conclave`.
    @MainActor
    package static func main(probe: (any ServerProbe)?) async {
        // Without this, writing to a closed pipe would kill the process without a message.
        signal(SIGPIPE, SIG_IGN)
        let code = await run(Array(CommandLine.arguments.dropFirst()), probe)
        exit(code.rawValue)
    }

    /// Starts on the main thread, because another thread would get its own heap before `limitHeaps` is called.
    @MainActor
    private static func run(_ arguments: [String], _ probe: (any ServerProbe)?) async -> ExitCode {
        let request: CommandLineRequest
        do {
            request = try CommandLineRequest(arguments: arguments)
        } catch {
            StandardStreams.writeError(error.description + "\n")
            return .usage
        }
        if case .node(let options) = request {
            AvailableMemory.limitHeaps(workers: options.threads, limitBytes: options.memoryLimit.totalBytes)
        }
        do {
            let code = try await run(request, probe)
            return StandardStreams.isOutputComplete ? code : request.codeWithoutOutput(insteadOf: code)
        } catch let failure as CommandFailure {
            StandardStreams.writeError("conclave: \(failure.message)\n")
            return failure.code
        } catch {
            StandardStreams.writeError("conclave: \(error)\n")
            return .software
        }
    }

    private static func run(_ request: CommandLineRequest, _ probe: (any ServerProbe)?) async throws -> ExitCode {
        if let warning = request.warning { StandardStreams.warn(warning) }
        switch request {
        case .help(let verb):
            StandardStreams.writeOutput((verb.map(HelpText.text) ?? HelpText.overview) + "\n")
        case .version:
            StandardStreams.writeOutput("conclave \(conclaveVersion)\n")
        case .cluster(let options):
            return try await runCluster(options)
        case .node(let options):
            if options.untilStdinCloses { StandardInputWatch.start() }
            try await runNode(options, probe: probe)
        case .client(let options):
            return try await runClient(options)
        case .simulate(let options):
            if options.plantsBugs, options.workload.isActorCluster { return runPlantedBugs(of: options.workload) }
            if options.plantsBugs { return try await runPlantedBugs(scenarios: options.scenarioDirectory) }
            if let file = options.scenario { return try playScenario(file) }
            return try await runSimulation(options)
        case .torture(let options):
            return try await runTorture(options)
        case .check(let options):
            return try runCheck(options) { StandardStreams.writeOutput($0) }
        case .recover(let options):
            return try await recoverCluster(options, ask: askPerson) { StandardStreams.writeOutput($0) }
        case .inspect(let options):
            StandardStreams.writeOutput(try await runInspect(options))
        case .admin(let options):
            return try runAdmin(options) { StandardStreams.writeOutput($0) }
        }
        return .success
    }
}
