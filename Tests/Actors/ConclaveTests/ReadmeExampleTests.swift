import ConclaveTestSupport
import ClockTestSupport
import Conclave
import Foundation
import Testing

/// The example in README.md, compiled and run.
private enum Readme {
    struct Account: Behavior {
        enum Message { case deposit(Int), balance(Reply<Int>) }
        var total = 0

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .deposit(let amount): total += amount
            case .balance(let reply): reply(total)
            }
        }
    }

    static func run() async throws {
        let system = ActorSystem("bank")
        let account = try system.spawn("alice") { Account() }
        account.send(.deposit(10))
        print(try await account.ask(timeout: .seconds(30)) { .balance($0) })  // 10
        await system.shutdown()
    }
}

@Suite struct ReadmeExampleTests {
    @Test("the example in README.md is the one compiled here, and runs", .proves("shape-2"))
    func readmeExample() async throws {
        let here = URL(filePath: #filePath)
        let readme = try String(contentsOf: repositoryRoot.appending(path: "README.md"), encoding: .utf8)
        let blocks = readme.components(separatedBy: "```swift\n")
        let afterFence = try #require(blocks.first { $0.hasPrefix("import Conclave\n") })
        let example = try #require(afterFence.components(separatedBy: "```").first)
        var compiled = try String(contentsOf: here, encoding: .utf8).lines[...]
        for line in example.lines {
            let place = try #require(compiled.firstIndex(of: line), "not compiled here: \(line)")
            compiled = compiled[(place + 1)...]
        }
        try await withPauselessClock(Readme.run)
    }
}

extension String {
    /// The lines that are not empty, without indentation.
    fileprivate var lines: [String] {
        components(separatedBy: "\n").map { $0.trimmingCharacters(in: .whitespaces) }.filter { !$0.isEmpty }
    }
}
