import ConclaveTestSupport
import Foundation
import Testing

/// Compiles a few lines of a user's code against the modules of this test run.
struct CompilerCheck {
    private let modules: URL
    private let moduleMap: URL
    private let compiler = "/usr/bin/env"

    /// Nil if there is no compiler or the modules are not where `swift build` puts them.
    init?() {
        let build = Self.buildFolder
        modules = build.appending(path: "Modules")
        moduleMap = build.appending(path: "ConclavePlatform.build/module.modulemap")
        for needed in [modules.appending(path: "Conclave.swiftmodule"), moduleMap] {
            if !FileManager.default.fileExists(atPath: needed.path) { return nil }
        }
        guard (try? run(["swiftc", "--version"]).status) == 0 else { return nil }
    }

    static let isPossible = Self() != nil

    /// The folder that contains the test bundle.
    private static var buildFolder: URL {
        #if os(macOS)
            // A helper program loads the tests, so only a class leads to their bundle.
            final class Marker {}
            return Bundle(for: Marker.self).bundleURL.deletingLastPathComponent()
        #else
            return URL(filePath: CommandLine.arguments[0]).resolvingSymlinksInPath().deletingLastPathComponent()
        #endif
    }

    /// The errors for `source`; empty if it compiles.
    func errors(in source: String) throws -> String {
        let temporary = try TemporaryDirectory.created()
        let file = temporary.url.appending(path: "Check.swift")
        try source.write(to: file, atomically: true, encoding: .utf8)
        let (status, output) = try run([
            // Checking types is not enough: the compiler checks later whether a value has moved.
            "swiftc", "-emit-sil", "-o", "/dev/null", "-swift-version", "6", "-I", modules.path,
            "-Xcc", "-fmodule-map-file=\(moduleMap.path)", file.path,
        ])
        if status == 0 { return "" }
        return output.isEmpty ? "the compiler failed with \(status)" : output
    }

    private func run(_ arguments: [String]) throws -> (status: Int32, output: String) {
        let process = Process()
        process.executableURL = URL(filePath: compiler)
        process.arguments = arguments
        let pipe = Pipe()
        process.standardOutput = pipe
        process.standardError = pipe
        try process.run()
        let output = pipe.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        return (process.terminationStatus, String(decoding: output, as: UTF8.self))
    }
}
