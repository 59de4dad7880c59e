import ConclaveAdmin
package import ConclaveProgram
package import ConclaveRaft
import ConclaveStoreNode
import ConclaveSystem

/// Parses the arguments of `conclave` and of `conclave-store`, and runs the verbs of the store.
package enum StoreCommand {
    /// Runs `sim`, `torture`, `check` or `inspect`. Throws a `UsageError` for invalid arguments.
    package typealias Tools = @Sendable (ScannedArguments) async throws -> ExitCode

    /// - Parameters:
    ///   - probe: lets a test program plant a bug in its servers.
    ///   - tools: nil in `conclave-store`, which leaves them out to build faster.
    @MainActor
    package static func main(probe: (any ServerProbe)?, tools: Tools?) async {
        // Without this, writing to a closed pipe would kill the process without a message.
        ProcessSignal.brokenPipe.ignore()
        let code = await run(Array(CommandLine.arguments.dropFirst()), probe, tools)
        CurrentProcess.end(code: code.rawValue)
    }

    /// Starts on the main thread, because another thread would get its own heap before `limitHeaps` is called.
    @MainActor
    private static func run(_ arguments: [String], _ probe: (any ServerProbe)?, _ tools: Tools?) async -> ExitCode {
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
            let code = try await run(request, probe, tools)
            return StandardStreams.isOutputComplete ? code : request.codeWithoutOutput(insteadOf: code)
        } catch let error as UsageError {
            StandardStreams.writeError(error.description + "\n")
            return .usage
        } catch let failure as CommandFailure {
            StandardStreams.writeError("conclave: \(failure.message)\n")
            return failure.code
        } catch {
            StandardStreams.writeError("conclave: \(error)\n")
            return .software
        }
    }

    private static func run(
        _ request: CommandLineRequest,
        _ probe: (any ServerProbe)?,
        _ tools: Tools?
    ) async throws -> ExitCode {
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
        case .recover(let options):
            return try await recoverCluster(options, command: CommandLine.arguments, ask: askPerson) {
                StandardStreams.writeOutput($0)
            }
        case .admin(let options):
            return try runAdmin(options) { StandardStreams.writeOutput($0) }
        case .tool(let arguments):
            guard let tools else { throw missing(arguments.verb) }
            return try await tools(arguments)
        }
        return .success
    }

    private static func missing(_ verb: Verb) -> CommandFailure {
        CommandFailure(
            code: .usage,
            message: "this program has only the verbs of the store. For '\(verb.rawValue)', run "
                + "'swift build -c release --product conclave' and start .build/release/conclave"
        )
    }
}
