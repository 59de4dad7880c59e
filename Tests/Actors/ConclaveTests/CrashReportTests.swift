#if os(Linux)
    import ConclaveTestSupport
    import Foundation
    import Testing

    /// A trap that is not isolated must end a process as usual. Each test runs a program.
    @Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct CrashReportTests {
        private struct Outcome {
            var signal: Int32?
            var report: String
        }

        /// Runs the program with its output in pipes. Returns when no process holds the other ends.
        private func run(_ place: String, backtraces: Bool, isPortable: Bool = false) async throws -> Outcome {
            let folder = URL(filePath: CommandLine.arguments[0]).resolvingSymlinksInPath().deletingLastPathComponent()
            let process = Process()
            process.executableURL = folder.appending(path: "Trapping")
            process.arguments = [place]
            let settings =
                "enable=\(backtraces ? "yes" : "no"),interactive=no,color=no,output-to=stderr,symbolicate=off"
            process.environment = ProcessInfo.processInfo.environment.merging(["SWIFT_BACKTRACE": settings]) { $1 }
            process.environment?["CONCLAVE_PORTABLE_PATHS"] = isPortable ? "1" : nil
            let output = Pipe()
            let errors = Pipe()
            process.standardOutput = output
            process.standardError = errors
            try process.run()
            return await withCheckedContinuation { continuation in
                Thread {
                    let report = errors.fileHandleForReading.readDataToEndOfFile()
                    _ = output.fileHandleForReading.readDataToEndOfFile()
                    process.waitUntilExit()
                    let signal = process.terminationReason == .uncaughtSignal ? process.terminationStatus : nil
                    continuation.resume(
                        returning: Outcome(signal: signal, report: String(decoding: report, as: UTF8.self))
                    )
                }.start()
            }
        }

        private static let places = [
            "thread", "task", "section", "without isolation", "after a trap that was survived",
        ]

        @Test("a trap that is not survived ends the process with its own signal", arguments: places)
        func signal(_ place: String) async throws {
            let outcome = try await run(place, backtraces: false)
            #expect(outcome.signal == SIGILL || outcome.signal == SIGTRAP)
        }

        @Test("a trap that is not survived gets a whole report from Swift's backtracer", arguments: places)
        func report(_ place: String) async throws {
            let outcome = try await run(place, backtraces: true)
            #expect(outcome.signal == SIGILL || outcome.signal == SIGTRAP)
            #expect(outcome.report.contains("crashed:"))
            #expect(outcome.report.contains("Backtrace took"))
        }

        #if DEBUG
            @Test("on the paths of macOS, stacks are small, and trap isolation is only a warning")
            func portablePaths() async throws {
                let usual = try await run("on a stack of 600 KiB", backtraces: false)
                #expect(usual.signal == nil)
                #expect(!usual.report.contains("trap isolation"))
                let portable = try await run("on a stack of 600 KiB", backtraces: false, isPortable: true)
                #expect(portable.signal == SIGSEGV)
                #expect(portable.report.contains("trap isolation works only on Linux"))
            }
        #endif
    }
#endif
