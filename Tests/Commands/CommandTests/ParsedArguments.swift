@testable import ConclaveCommand
@testable import ConclaveLauncher

/// The result of both steps in which `conclave` parses its arguments.
enum ParsedArguments: Equatable {
    case store(CommandLineRequest)
    case tool(ToolRequest)

    init(_ arguments: [String]) throws(UsageError) {
        let request = try CommandLineRequest(arguments: arguments)
        if case .tool(let scanned) = request { self = .tool(try ToolRequest(scanned)) } else { self = .store(request) }
    }
}
