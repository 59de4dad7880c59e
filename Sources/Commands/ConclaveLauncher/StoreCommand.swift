import ConclaveAdmin
package import ConclaveProgram
package import ConclaveRaft
import ConclaveStoreNode
import ConclaveSystem

/// Parses the arguments of `conclave` and of `conclave-store`, and runs the subcommands of the store.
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
        let code = await run(argumentBytes, probe, tools)
        CurrentProcess.end(code: code.rawValue)
    }

    /// The arguments after the program name. `CommandLine.arguments` replaces bytes that are not UTF-8.
    private static var argumentBytes: [[UInt8]] {
        // SAFETY: the runtime keeps `argc` strings until the process ends, and each ends with a zero.
        (0..<Int(CommandLine.argc)).dropFirst().compactMap { CommandLine.unsafeArgv[$0] }.map { start in
            var bytes: [UInt8] = []
            while start[bytes.count] != 0 { bytes.append(UInt8(truncatingIfNeeded: start[bytes.count])) }
            return bytes
        }
    }

    /// Starts on the main thread, because another thread would get its own heap before `limitHeaps` is called.
    @MainActor
    private static func run(_ arguments: [[UInt8]], _ probe: (any ServerProbe)?, _ tools: Tools?) async -> ExitCode {
        let request: CommandLineRequest
        do {
            request = try CommandLineRequest(bytes: arguments)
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
        case .help(let subcommand):
            StandardStreams.writeOutput((subcommand.map(HelpText.text) ?? HelpText.overview) + "\n")
        case .version:
            StandardStreams.writeOutput("conclave \(conclaveVersion)\n")
        case .completion(let shell):
            StandardStreams.writeOutput(shell.script + "\n")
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
            guard let tools else { throw missing(arguments.subcommand) }
            return try await tools(arguments)
        }
        return .success
    }

    private static func missing(_ subcommand: ProgramSubcommand) -> CommandFailure {
        CommandFailure(
            code: .usage,
            message: "this program has only the subcommands of the store. For '\(subcommand.rawValue)', run "
                + "'swift build -c release --product conclave' and start .build/release/conclave"
        )
    }
}
