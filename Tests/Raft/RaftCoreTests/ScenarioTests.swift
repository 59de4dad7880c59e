import ConclavePlantedBugs
import ConclaveTestSupport
import ConclaveText
import Foundation
import RaftScenario
import Testing

@testable import RaftCore

/// Runs the files in `Scenarios`. To update their output, run `CONCLAVE_REWRITE=1 swift test --filter ScenarioTests`
/// and check the difference before you commit it.
@Suite(.admitted(.realTime)) struct ScenarioTests {
    /// A scenario file. The list of tests shows its title.
    struct File: CustomTestStringConvertible, Sendable {
        let url: URL
        var testDescription: String {
            let title = (try? String(contentsOf: url, encoding: .utf8)).flatMap { try? Scenario(parsing: $0).title }
            return title ?? url.lastPathComponent
        }
    }

    static let files: [File] = {
        let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appending(path: "Scenarios")
        let urls = (try? FileManager.default.contentsOfDirectory(at: folder, includingPropertiesForKeys: nil)) ?? []
        return urls.filter { $0.pathExtension == "txt" }.sorted { $0.path < $1.path }.map { File(url: $0) }
    }()

    @Test("a scenario has the output in its file", arguments: files)
    func replays(_ file: File) throws {
        let text = try String(contentsOf: file.url, encoding: .utf8)
        let played = try Scenario(parsing: text).run()
        if TestSettings.rewrites {
            try played.text.write(to: file.url, atomically: true, encoding: .utf8)
            return
        }
        let name = file.url.lastPathComponent
        #expect(!played.text.contains("VIOLATION"), "\(name)")
        let wanted = text.split(separator: "\n")
        let found = played.text.split(separator: "\n")
        let difference = zip(wanted, found).first { $0 != $1 }
        #expect(
            text == played.text,
            "\(name): \(difference.map { "expected \"\($0)\", found \"\($1)\"" } ?? "more or fewer lines than expected")"
        )
    }

    @Test("all scenario files are found")
    func found() { #expect(Self.files.count >= 26) }

    @Test("running a scenario changes only its output")
    func parsing() throws {
        let text = "# title\n\n> cluster 3\n> elect 1\nnonsense\n\n# end\n"
        let scenario = try Scenario(parsing: text)
        #expect(scenario.text == text && scenario.title == "title")
        let played = try scenario.run()
        #expect(!played.text.contains("nonsense") && played.text.contains("n1 is leader in t1"))
        #expect(try played.run().text == played.text)
    }

    @Test("line ends, a byte order mark, letter case and spaces do not change a run")
    func forms() throws {
        let clean = try Scenario(parsing: "> cluster 3\n> elect 1\n").run().text
        let other = try Scenario(parsing: "\u{FEFF}> CLUSTER 3\r\n \t>  Elect 1 \r\n").run().text
        #expect(other.lowercased() == clean.lowercased())
        #expect(throws: ScenarioError.self) { try Scenario(parsing: "> cluster 3\n\nelect 1\n").run() }
    }

    @Test("an invalid command stops the scenario and is reported")
    func nonsense() {
        for command in ["fly", "cluster x", "tick", "deliver 1->x", "expect 1 glory", "expect leader 2", "tick 1 2 3"] {
            let error = #expect(throws: ScenarioError.self) {
                try Scenario(parsing: "> cluster 3\n> \(command)\n").run()
            }
            #expect(error?.command == command)
        }
    }

    /// Raft, figure 8.
    @Test("P1: a scripted scenario detects commits by counting old entries")
    func figure8Catches() throws {
        let file = try #require(Self.files.first { $0.url.lastPathComponent == "P01-figure-8.txt" })
        let scenario = try Scenario(parsing: try String(contentsOf: file.url, encoding: .utf8))
        do {
            let played = try scenario.run(faultInjection: PlantedBug.commitsOldTerms.faultInjection)
            #expect(played.text.contains("VIOLATION"))
        } catch {
            #expect(error.description.contains("expect 1 commit 0"))
        }
    }

    @Test("P2: the scenario of two single changes detects a change that is too early")
    func twoChangesCatch() throws {
        let file = try #require(Self.files.first { $0.url.lastPathComponent == "P02-two-single-changes.txt" })
        let scenario = try Scenario(parsing: try String(contentsOf: file.url, encoding: .utf8))
        let played = try scenario.run(faultInjection: PlantedBug.changesTooEarly.faultInjection)
        #expect(played.text.contains("VIOLATION"))
    }
}
