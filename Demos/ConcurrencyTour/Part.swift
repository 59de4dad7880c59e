// Work that needs a process of its own: because it forks, or because it measures the memory of a process.

import Foundation

/// A part of the tour that runs in a fresh process: the tour starts itself again with `--part NAME`.
struct Part: Sendable {
    var name: String
    var work: Work

    enum Work: Sendable {
        /// Called on the only thread of the process, so it may fork.
        case alone(@Sendable ([String]) throws -> String)
        /// Called in a task.
        case task(@Sendable ([String]) async throws -> String)
    }

    static let all: [Part] = [
        .forkedSum,
        .forkedTransfers,
        .copiedMemory,
        .idleMemory,
        .heldConnections,
        .remoteAccount,
    ]

    static let option = "--part"

    /// Runs this part in a fresh process.
    ///
    /// - Parameter arguments: passed to `work`.
    /// - Returns: what `work` returned.
    /// - Throws: `PartError` if the process failed.
    func start(_ arguments: String...) async throws -> String {
        try await withCheckedThrowingContinuation { continuation in
            // Reading its output blocks the thread until the process ends.
            DispatchQueue.global().async { continuation.resume(with: Result { try run(arguments) }) }
        }
    }

    private func run(_ arguments: [String]) throws -> String {
        let process = Process()
        process.executableURL = try Self.program()
        process.arguments = [Self.option, name] + arguments
        let output = Pipe()
        process.standardOutput = output
        try process.run()
        let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        guard process.terminationReason == .exit, process.terminationStatus == 0 else {
            throw PartError(description: "the process for \(name) failed")
        }
        return text
    }

    /// Runs the part that the parent process chose with `start`.
    static func runRequested(_ arguments: ArraySlice<String>) -> Never {
        guard let part = all.first(where: { $0.name == arguments.first }) else {
            complain("there is no part \(arguments.first ?? "without a name")", exitCode: 2)
        }
        let rest = Array(arguments.dropFirst())
        switch part.work {
        case .alone(let work): finish(Result { try work(rest) })
        case .task(let work):
            Task {
                do { finish(.success(try await work(rest))) } catch { finish(.failure(error)) }
            }
            dispatchMain()
        }
    }

    private static func finish(_ result: Result<String, any Error>) -> Never {
        switch result {
        case .success(let text):
            FileHandle.standardOutput.write(Data(text.utf8))
            exit(0)
        case .failure(let error): complain("\(error)", exitCode: 1)
        }
    }

    /// This program. In tests it is next to the test bundle. SwiftPM names it after its target if the package has no
    /// product for it.
    private static func program() throws -> URL {
        #if os(macOS)
            // A helper program loads the tests, so only a class leads to their bundle.
            final class Marker {}
            let bundle = Bundle(for: Marker.self).bundleURL
            let testBundle = bundle.pathExtension == "xctest" ? bundle : nil
        #else
            let testBundle: URL? = nil
        #endif
        guard let own = testBundle ?? Bundle.main.executableURL else {
            throw PartError(description: "the folder of this program is unknown")
        }
        if own.pathExtension != "xctest" { return own }
        let folder = own.deletingLastPathComponent()
        let programs = ["tour", "ConclaveConcurrencyTour"].map { folder.appending(path: $0) }
        guard let program = programs.first(where: { FileManager.default.isExecutableFile(atPath: $0.path) }) else {
            throw PartError(description: "the program tour is not in \(folder.path); build it first")
        }
        return program
    }
}

struct PartError: Error, CustomStringConvertible {
    var description: String
}
