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

    @Test("a secret keeps its bytes, and a warning names what its author cannot see")
    func secrets() throws {
        let cases: [([UInt8], String?)] = [
            (Array("Sesame".utf8), nil), (Array("open sésame".utf8), nil), ([0x20, 0x01, 0xFF, 0x9C, 0x20], nil),
            (Array("\u{FEFF}sesame".utf8), "byte order mark"), (Array("sesame ".utf8), "ends with a space"),
            (Array("\tsesame".utf8), "begins with a space"), (Array("sesame\u{A0}".utf8), "ends with a space"),
            (Array("\nsesame".utf8), "more than one line"), (Array("\"sesame\"".utf8), "quotes"),
            ([0xFF, 0xFE, 0x61, 0], "UTF-16"), ([0, 0x61, 0, 0x62], "UTF-16"), (Array("caf".utf8) + [0xE9], "UTF-8"),
        ]
        for (bytes, cause) in cases {
            try SavedText.withFile(bytes + Array("\r\n\n".utf8)) { path in
                guard case .cluster(let options) = try parse("cluster --password-file \(path)") else { return }
                #expect(options.access.password == Secret(bytes))
                let warning = try parse("status --password-file \(path)").warning
                #expect(try parse("client --password-file \(path)").warning == warning)
                guard let cause else { return #expect(warning == nil) }
                #expect(warning?.contains(cause) == true)
                #expect(options.access.warnings.first == warning)
            }
        }
    }

    @Test("a backup does not replace the password file")
    func backup() throws {
        try SavedText.withFile("sesame".utf8) { path in
            _ = #expect(throws: UsageError.self) { try parse("snapshot save \(path) --password-file \(path)") }
        }
    }

    @Test("a compressed backup is named as such")
    func compressedBackup() throws {
        try SavedText.withFile([0x1F, 0x8B, 8, 0]) { path in
            let failure = #expect(throws: CommandFailure.self) { _ = try openBackup(path) }
            #expect(failure?.message.contains("compressed with gzip") == true)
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
