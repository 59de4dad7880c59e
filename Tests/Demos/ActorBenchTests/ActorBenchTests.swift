// Runs the benchmark program with tiny sizes, as a user would, so that it cannot rot.

import ConclaveTestSupport
import Foundation
import Testing

@Suite(.admitted(.alone)) struct ActorBenchTests {
    private struct Line: Decodable {
        var bench: String
        var impl: String
        var ops_per_s: Int?
        var bytes_per_actor: Int?
        var p99_ns: Int?
    }

    @Test("every benchmark runs on every implementation and prints one JSON object a line")
    func jsonLines() throws {
        let output = try run("--quick", "--json")
        let lines = try output.text.split(separator: "\n").map {
            try JSONDecoder().decode(Line.self, from: Data($0.utf8))
        }
        #expect(output.status == 0)
        for line in lines {
            let value =
                switch line.bench {
                case "idle-memory": line.bytes_per_actor
                case "ask-flooded": line.p99_ns
                default: line.ops_per_s
                }
            #expect(value != nil, "\(line)")
            if line.bench != "idle-memory" { #expect(value ?? 0 > 0, "\(line)") }
        }
        let benches = [
            "ping-pong", "ping-pong-100", "1-to-1", "8-to-1", "ring", "spawn-stop", "idle-memory", "big", "skynet",
            "ask-task", "ask-executor", "ask-actor", "ask-thread", "agent-send", "parallel-sum", "instrument",
            "ask-64", "ask-async", "ask-chain", "ask-keyed", "pool-async", "ask-flooded", "channel", "call-swift-actor",
            "stop-async", "select", "select-inline", "send-keyed",
        ]
        let implementations = ["conclave", "swift-actor", "async-stream", "dispatch-queue"]
        for bench in benches {
            let expected =
                switch bench {
                case "parallel-sum": ["conclave", "swift-actor", "dispatch-queue"]
                case "ask-task": implementations + ["borrowing"]
                case "ask-executor": ["conclave", "borrowing", "swift-actor"]
                case "ask-actor", "ask-thread", "call-swift-actor", "stop-async": ["conclave"]
                case "select", "select-inline", "send-keyed": ["conclave"]
                case "ask-64", "ask-async", "ask-chain", "ask-keyed":
                    ["conclave", "task-executor", "swift-actor", "floor"]
                case "ask-flooded": ["conclave", "swift-actor"]
                case "channel": ["conclave", "async-stream"]
                case "pool-async": ["conclave", "task-executor", "task", "floor"]
                case "instrument": ["conclave", "empty", "waiting-times"]
                case "agent-send": implementations + ["with-argument"]
                default: implementations
                }
            let found = Set(lines.filter { $0.bench == bench }.map(\.impl))
            #expect(found.isSuperset(of: expected), "\(bench)")
        }
    }

    @Test("the table for people shows our ratio to every other implementation")
    func table() throws {
        let output = try run("--quick", "--filter", "1-to-1")
        let lines = output.text.split(separator: "\n")
        #expect(output.status == 0)
        #expect(lines.first?.hasPrefix("1-to-1: ") == true)
        #expect(lines.count == 5)
        #expect(lines.count { $0.contains("conclave / ") } == 3)
    }

    @Test("each feature runs beside plain sends, with two payloads and two sizes")
    func features() throws {
        let output = try run("--features", "--quick", "--json")
        let lines = try output.text.split(separator: "\n").map {
            try JSONDecoder().decode(Line.self, from: Data($0.utf8))
        }
        #expect(output.status == 0, "\(output.errors)")
        let features = Dictionary(grouping: lines) { $0.bench.prefix { $0 != "/" } }
        #expect(Set(features.keys).isSuperset(of: ["topic", "when-room", "stash", "ask", "timer-after", "monitor"]))
        for (name, rows) in features {
            #expect(Set(rows.map(\.bench)).count == 4, "\(name)")
            #expect(rows.count == 8 && rows.count { $0.impl == "plain" } == 4, "\(name)")
        }
    }

    @Test("the table of features has one line for each row, with both times and the cost")
    func tableOfFeatures() throws {
        let output = try run("--features", "--quick", "--filter", "group-leave/number")
        let rows = output.text.split(separator: "\n").dropFirst(2).map { $0.split(separator: " ") }
        #expect(output.status == 0)
        #expect(rows.map(\.first) == ["group-leave/number/1", "group-leave/number/1000"])
        for row in rows { #expect(row.compactMap { Double($0) }.count == 3) }
    }

    @Test("a filter without a match is a usage error that lists the benchmarks")
    func usage() throws {
        for arguments in [["--filter", "no such"], ["--runs", "0"], ["--nonsense"], ["--filter"]] {
            let output = try run(arguments)
            #expect(output.status == 2)
            #expect(output.errors.contains("usage: actor-bench"))
            #expect(output.errors.contains("ring "))
        }
        let help = try run("--help")
        #expect(help.status == 0)
        #expect(help.text.contains("usage: actor-bench"))
    }

    private func run(_ arguments: String...) throws -> (status: Int32, text: String, errors: String) {
        try run(arguments)
    }

    private func run(_ arguments: [String]) throws -> (status: Int32, text: String, errors: String) {
        let process = Process()
        let program = try #require(program, "the actor-bench program has not been built")
        process.executableURL = program
        process.arguments = arguments
        let output = Pipe()
        // A file, because a pipe could fill up: the test reads the output only after the process has ended.
        let temporary = try TemporaryDirectory.created()
        let errors = temporary.url.appending(path: "errors")
        #expect(FileManager.default.createFile(atPath: errors.path, contents: nil))
        process.standardOutput = output
        process.standardError = try FileHandle(forWritingTo: errors)
        try process.run()
        let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        return (process.terminationStatus, text, try String(contentsOf: errors, encoding: .utf8))
    }

    /// The program lies beside the test bundle.
    private var program: URL? {
        #if os(macOS)
            // A helper program loads the tests, so only a class leads to their bundle.
            final class Marker {}
            let tests = Bundle(for: Marker.self).bundleURL
        #else
            let tests = URL(fileURLWithPath: CommandLine.arguments[0])
        #endif
        let program = tests.deletingLastPathComponent().appending(path: "actor-bench")
        return FileManager.default.isExecutableFile(atPath: program.path) ? program : nil
    }
}
