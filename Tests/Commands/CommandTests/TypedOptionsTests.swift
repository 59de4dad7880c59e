import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveTestSupport
import ConclaveText
import Testing

@testable import ConclaveAdmin
@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveStoreNode

@Suite("Options and secrets as people type them", .admitted(.realTime))
struct TypedOptionsTests {
    private static let node = "node --id 1 --client-port 9 --data d --peers"

    /// Splits at spaces, as a shell does. `~` is a space within quotes.
    private func words(_ line: String) -> [String] { line.words.map { $0.replacing("~", with: " ") } }

    private func parse(_ line: String) throws(UsageError) -> CommandLineRequest {
        try CommandLineRequest(arguments: words(line))
    }

    @Test(
        "units, spaces, letter case and a trailing comma mean what they say",
        arguments: [
            ("cluster --memory 64MiB", "cluster --memory 67108864"), ("cluster --memory 1~GB", "cluster --memory 1g"),
            ("cluster --memory 1 GB --json", "cluster --memory 1g --json"),
            ("cluster --memory 1.5gb", "cluster --memory 1536m"),
            ("cluster --heartbeat 150ms", "cluster --heartbeat 150"),
            ("cluster --election-timeout 1.5s", "cluster --election-timeout 1500"),
            ("cluster --request-timeout 2 min", "cluster --request-timeout 120000"),
            ("cluster --lease-reads 5% --http-port OFF", "cluster --lease-reads 5 --http-port off"),
            ("cluster --max-clients 10,000 --port ~8001", "cluster --max-clients 10000 --port 8001"),
            ("\(node) ~1~=~[::1]:1,~2=[::1]:2,", "\(node) 1=[::1]:1,2=[::1]:2"),
            ("\(node) 1=[::1]:1, 2=[::1]:2", "\(node) 1=[::1]:1,2=[::1]:2"),
            ("remove --endpoints [::1]:1, [::1]:2, 3", "remove 3 --endpoints [::1]:1,[::1]:2"),
            ("add 4 --endpoints [::1]:1, [::1]:2", "add 4 [::1]:2 --endpoints [::1]:1"),
            ("sim --minutes 30s --profile NET", "sim --minutes 0.5 --profile net"),
            ("torture --seconds 1.5m --faults Kill,~disk,", "torture --seconds 90 --faults kill,disk"),
        ]
    )
    func same(typed: String, plain: String) throws {
        #expect(try ParsedArguments(words(typed)) == ParsedArguments(words(plain)))
    }

    @Test(
        "an ambiguous value is refused",
        arguments: [
            "cluster --memory 1,5gb", "cluster --heartbeat 1,500s", "cluster --heartbeat 10.5", "cluster --nodes 0,3",
            "cluster --heartbeat 100mb", "torture --seconds 2.5", "cluster --password-file -",
            "client --password-file -",
            "\(node) 1=[::1]:1 --password-file - --cluster-secret-file -",
        ]
    )
    func refused(line: String) { #expect(throws: UsageError.self) { try ParsedArguments(words(line)) } }

    @Test("a secret keeps its bytes, and causes a warning if some are hard to see")
    func secrets() throws {
        let plain = ["Sesame", "open sésame", "open\tsesame", "it's", "\""].map { Array($0.utf8) }
        let flawed =
            ["\u{FEFF}sesame", "sesame ", "\tsesame", "sesame\u{A0}", "\nsesame", "a\r\nb", "\"sesame\"", "a\u{200B}b"]
            .map { Array($0.utf8) } + [
                [0xFF, 0xFE, 0x61, 0], [0, 0x61, 0, 0x62], [0x63, 0xE9], [0x20, 1, 0xFF, 0x20],
            ]
        for bytes in plain + flawed {
            try SavedText.withFile(bytes + Array("\r\n\n".utf8)) { path in
                guard case .cluster(let options) = try parse("cluster --password-file \(path)") else { return }
                #expect(options.access.password == Secret(bytes))
                let warning = try parse("status --password-file \(path)").warning
                #expect(try parse("client --password-file \(path)").warning == warning)
                guard flawed.contains(bytes) else { return #expect(warning == nil) }
                #expect(warning?.contains("All its bytes are part of the secret") == true)
                #expect(options.access.warnings.first == warning)
            }
        }
    }

    @Test("any bytes are a secret, without the line ends after them")
    func randomSecrets() throws {
        var random = TestRandom.seeded()
        for _ in 0..<100 {
            let bytes = random.bytes(random.below(8)) + [0x61]
            try SavedText.withFile(bytes + [10]) { path in
                let file = try SecretFile(
                    "--password-file",
                    in: ScannedArguments(["--password-file", path], subcommand: .status)
                )
                #expect(file?.secret == Secret(bytes))
                if !bytes.allSatisfy({ $0 >= 0x20 || $0 == 9 }) { #expect(file?.warning != nil) }
            }
        }
    }

    @Test("a backup does not replace the password file")
    func backup() throws {
        try SavedText.withFile("sesame".utf8) { path in
            _ = #expect(throws: UsageError.self) { try parse("snapshot save \(path) --password-file \(path)") }
        }
    }

    @Test("a compressed backup is refused with the advice to unpack it")
    func compressedBackup() throws {
        try SavedText.withFile([0x1F, 0x8B, 8, 0]) { path in
            let failure = #expect(throws: CommandFailure.self) { _ = try openBackup(path) }
            #expect(failure?.message.contains("unpack this one") == true)
        }
    }

    @Test("a server's text reaches the terminal without control characters")
    func serverText() {
        #expect(RESPReply.simple("a\u{1B}[2J\nb").terminalText == #"a\u001b[2J\nb"#)
        #expect(AdminTable(["errors"], [["a\r\nb"]]).text == "ERRORS\n" + #"a\r\nb"# + "\n")
    }

    @Test("a suggested command quotes a path only if a shell needs that")
    func suggestedPaths() {
        #expect(shellWord("/src/my-copy/conclave") == "/src/my-copy/conclave")
        #expect(shellWord("/Ann's files/conclave") == #"'/Ann'\''s files/conclave'"#)
    }

    @Test("lost output changes the exit code of a verdict, but not of an unknown outcome")
    func lostOutput() throws {
        #expect(try parse("check h").codeWithoutOutput(insteadOf: .violation) == .ioError)
        #expect(try parse("inspect retry 1").codeWithoutOutput(insteadOf: .unknownOutcome) == .unknownOutcome)
        #expect(try parse("client SET a b").codeWithoutOutput(insteadOf: .unknownOutcome) == .unknownOutcome)
    }
}
