import ConclaveNet
import ConclaveRaftLog
import ConclaveSimulation
import ConclaveTestSupport
import ConclaveText
import RaftCore
import Testing

@testable import ConclaveAdmin
@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveSimulator
@testable import ConclaveStoreNode

@Suite("The command line", .admitted(.computing))
struct CommandLineTests {
    @Test(
        "each subcommand is parsed with its options",
        arguments: [
            (["--help"], .help(nil)),
            (["-h"], .help(nil)),
            (["help", "node"], .help(.node)),
            (["--version"], .version),
            (["cluster", "--help"], .help(.cluster)),
            (["cluster"], .cluster(ClusterOptions())),
            (
                ["cluster", "--nodes", "5", "--port=8001", "-d", "there", "--json"],
                .cluster(ClusterOptions(nodes: 5, basePort: 8001, dataDirectory: "there", json: true))
            ),
            (["cluster", "--host", "127.0.0.1"], .cluster(ClusterOptions())),
            (["cluster", "--lease-reads", "5"], .cluster(ClusterOptions(leaseDriftPercent: 5))),
            (
                ["cluster", "--heartbeat", "500"],
                .cluster(
                    ClusterOptions(times: ServerTimes(heartbeat: .milliseconds(500), electionTimeout: .seconds(1.5)))
                )
            ),
            (
                ["cluster", "--election-timeout", "1000"],
                .cluster(ClusterOptions(times: ServerTimes(electionTimeout: .seconds(1))))
            ),
            (["client"], .client(ClientOptions())),
            (
                ["client", "-h", "::1", "-p", "7002", "--resp3", "SET", "a", "--port", "-1"],
                .client(
                    ClientOptions(host: "::1", port: 7002, resp3: true, command: ["SET", "a", "--port", "-1"])
                )
            ),
            (["client", "--", "-x"], .client(ClientOptions(command: ["-x"]))),
        ] as [([String], CommandLineRequest)]
    )
    func readsVerbs(arguments: [String], expected: CommandLineRequest) throws {
        #expect(try CommandLineRequest(arguments: arguments) == expected)
    }

    @Test(
        "the options of sim are parsed",
        arguments: [
            (["--planted", "--scenarios", "there"], SimulateOptions(plantsBugs: true, scenarioDirectory: "there")),
            (["--workload", "actors"], SimulateOptions(workload: .actors)),
            (["--workload", "durable", "--plan", "p"], SimulateOptions(workload: .durable, plan: "p")),
        ]
    )
    func readsSimulation(arguments: [String], expected: SimulateOptions) throws {
        #expect(try ParsedArguments(["sim"] + arguments) == .tool(.simulate(expected)))
    }

    @Test(
        "-h is the host before a word, and alone the help",
        arguments: ["health", "snapshot save a", "inspect kinds"]
    )
    func shortHost(line: String) throws {
        let words = line.split(separator: " ").map(String.init)
        let expected = try ParsedArguments(words + ["--host", "db"])
        for host in [["-h", "db"], ["-h=db"]] { #expect(try ParsedArguments(words + host) == expected) }
        #expect(try CommandLineRequest(arguments: [words[0], "-h"]) == .help(ProgramSubcommand(rawValue: words[0])))
        let subcommand = Array(words.prefix(2))
        #expect(try CommandLineRequest(arguments: subcommand + ["-h"]) == .help(ProgramSubcommand(rawValue: words[0])))
        for unset in [["-h", ""], ["-h", "--json"], ["--json", "-h"]] + (words.count > 2 ? [["-h"]] : []) {
            #expect(throws: UsageError.self) { try ParsedArguments(words + unset) }
        }
    }

    @Test("a server's options are parsed and its peers sorted")
    func readsNode() throws {
        let text = "node --id 2 --peers 2=127.0.0.1:9002,1=127.0.0.1:9001 --client-port 8002 --data d"
        let request = try CommandLineRequest(arguments: text.split(separator: " ").map(String.init))
        let peers = [(1, 9001), (2, 9002)].map { NodePeer(id: NodeID($0.0), address: .loopback(port: $0.1)) }
        #expect(
            request
                == .node(
                    NodeOptions(id: NodeID(2), peers: peers, clientPort: 8002, peerPort: 9002, dataDirectory: "d")
                )
        )
    }

    @Test(
        "the error for invalid arguments says what to do",
        arguments: [
            ("", "'conclave cluster' starts three servers"),
            ("clutser", "did you mean 'cluster'?"),
            ("frobnicate", "choose one of: cluster, node, client"),
            ("--versoin", "did you mean '--version'?"),
            ("completion csh", "bash|zsh|fish"),
            ("cluster extra", "unexpected argument"),
            ("cluster --prot 1", "did you mean --port?"),
            ("cluster --port", "--port needs a value: --port PORT"),
            ("cluster --port --json", "--port needs a value"),
            ("cluster --port=", "not empty"),
            (
                "sim --scenarios there",
                "--scenarios: only valid with --planted; to run a scenario, pass --scenario FILE"
            ),
            ("cluster --port x", "use one from 1 to 65433"),
            ("cluster --port -1", "use one from 1 to 65433"),
            ("cluster --port 65434", "use one from 1 to 65433"),
            ("cluster --nodes 0", "use one from 1 to 9"),
            ("cluster --nodes 99999999999999999999", "use one from 1 to 9"),
            ("cluster --json --json", "given twice"),
            ("cluster --json=yes", "takes no value"),
            ("cluster --host 0.0.0.0", "--password-file FILE and --cluster-secret-file FILE"),
            ("cluster --lease-reads 0", "use one from 1 to 50"),
            ("cluster --lease-reads", "needs a value: --lease-reads PERCENT"),
            ("cluster --heartbeat 4", "use one from 5 to 10000"),
            ("cluster --election-timeout 199", "use one from 200 to 10000"),
            ("cluster --heartbeat 500 --election-timeout 300", "use one from 1000 to 50000"),
            ("node", "needs --id N"),
            ("node --id 1", "needs --peers LIST"),
            ("node --id 3 --peers 1=127.0.0.1:1", "list this server too"),
            ("node --id 1 --peers 1=127.0.0.1:1", "needs --client-port PORT"),
            ("node --id 1 --peers 1=127.0.0.1:1 --client-port 1", "choose different ports"),
            ("node --id 1 --peers 1=127.0.0.1:1 --client-port 2", "needs --data DIR"),
            (
                "node --id 1 --peers 1=127.0.0.1:1 --peer-port 3 --client-port 2 --data d",
                "--peer-port is 3, but --peers says port 1 for server 1"
            ),
            (
                "node --id 1 --peers 1=127.0.0.1:1 --client-port 2 --data d --host ::",
                "--password-file FILE and --cluster-secret-file FILE"
            ),
            ("node --id 1 --peers 1=127.0.0.1:1 --client-port 2 --data d --cluster-id zz", "32 hexadecimal"),
            (
                "node --id 1 --peers 1=127.0.0.1:1 --client-port 2 --data d --adopt-term -1",
                "copy it from the server's log"
            ),
            ("node --id 1 --peers 1", "form ID=HOST:PORT"),
            ("node --id 1 --peers ,", "a list that is not empty"),
            ("node --id 1 --peers 1=10.0.0.1:1", "with the address 10.0.0.1"),
            ("node --id 1 --peers 1=127.0.0.1:0", "use one from 1 to 65535"),
            ("node --id 1 --peers 0=127.0.0.1:1", "the id in '0=127.0.0.1:1'"),
            ("node --id 1 --peers 1=127.0.0.1:1 --routes 2=[::1]:2,2=[::1]:3", "--routes lists server 2 twice"),
            ("node --id 1 --peers 1=127.0.0.1:1 --routes 2", "--routes: '2' is not of the form"),
            ("node --id 1 --peers 1=127.0.0.1:1,1=127.0.0.1:2", "lists server 1 twice"),
            ("node --id 1 --peers 1=127.0.0.1:1,2=127.0.0.1:1", "gives port 1 to two servers"),
            ("-h db health", "options follow the subcommand"),
            ("node -h db", "pass --host HOST"),
            ("recover --data d -h db", "no option -h HOST"),
            ("client -p 0", "use one from 1 to 65535"),
        ]
    )
    func refuses(line: String, expected: String) {
        let error = #expect(throws: UsageError.self) {
            try ParsedArguments(line.split(separator: " ").map(String.init))
        }
        let text = error?.description ?? ""
        #expect(text.contains(expected))
        #expect(text.contains("--help' for the details"))
    }

    @Test("the launcher's arguments for a server match its plan", arguments: ClusterOptions.nodeRange)
    func planRoundTrip(nodes: Int) throws {
        let drift = nodes == 3 ? 5 : nil
        let options = ClusterOptions(
            nodes: nodes,
            basePort: 8001,
            dataDirectory: "-odd = name",
            leaseDriftPercent: drift,
            times: ServerTimes(heartbeat: .milliseconds(250), electionTimeout: .seconds(2))
        )
        let plan = ClusterPlan(options, clusterID: ClusterID(high: 1, low: .max))
        #expect(plan.servers.count == nodes)
        for server in plan.servers {
            guard case .node(let node) = try CommandLineRequest(arguments: plan.arguments(for: server)) else {
                Issue.record("not a node request")
                continue
            }
            #expect(node.id == server.id)
            #expect(node.clientPort == server.clientPort)
            #expect(node.peerPort == server.peerPort)
            #expect(node.dataDirectory == "-odd = name/node-\(server.id.rawValue)")
            #expect(node.clusterID == plan.clusterID)
            #expect(node.peers.map(\.address.port) == plan.servers.map(\.peerPort))
            #expect(node.leaseDriftPercent == drift)
            #expect(node.times == options.times)
            #expect(node.json && node.untilStdinCloses)
        }
    }

    @Test("the help of each subcommand has all its options", arguments: ProgramSubcommand.allCases)
    func helpIsComplete(subcommand: ProgramSubcommand) {
        let text = HelpText.text(for: subcommand)
        for option in subcommand.options { #expect(text.contains("  \(option.synopsis)  ")) }
        #expect(text.split(separator: "\n").allSatisfy { $0.count <= 120 })
        #expect(HelpText.overview.contains(subcommand.summary))
    }

    @Test("the client's command keeps its bytes, and other arguments must be UTF-8")
    func bytes() throws {
        func parse(_ line: String, _ last: [UInt8]) throws -> CommandLineRequest {
            try CommandLineRequest(bytes: line.split(separator: " ").map { Array($0.utf8) } + [last])
        }
        var random = TestRandom.seeded()
        for key in [[0xFF], Array("\u{10FEFF}".utf8)] + (0..<200).map({ random.bytes($0 % 9) }) {
            guard case .client(let options) = try parse("client -p 1 GET", key) else {
                Issue.record("not a client request")
                continue
            }
            #expect(options.command.map(\.exactBytes) == [Array("GET".utf8), key])
        }
        for line in ["inspect delete cart", "snapshot save", "client -h"] {
            #expect(throws: UsageError.self) { try parse(line, [0xE9]) }
        }
    }

    @Test("a cluster id has exactly 32 hexadecimal digits")
    func clusterID() {
        let text = "00000000000000010123456789abcdef"
        #expect(ClusterID(hex: text)?.description == text)
        #expect(ClusterID(hex: text.uppercased())?.description == text)
        for bad in ["", "0", text + "0", String(text.dropLast()), "+" + text.dropFirst(), "é" + text.dropFirst(2)] {
            #expect(ClusterID(hex: bad) == nil, "\(bad)")
        }
    }

    @Test("completions have both levels of subcommands, and all options", arguments: CompletionShell.allCases)
    func completions(shell: CompletionShell) throws {
        #expect(try CommandLineRequest(arguments: ["completion", shell.rawValue]) == .completion(shell))
        let words = Set(shell.script.split { " '\n".contains($0) }.map(String.init))
        for subcommand in ProgramSubcommand.allCases {
            let options = subcommand.options.map { String($0.name.dropFirst(shell == .fish ? 2 : 0)) }
            #expect(
                words.isSuperset(of: [subcommand.rawValue] + subcommand.nestedSubcommands + options),
                "\(subcommand)"
            )
        }
    }

    @Test("random arguments are parsed or refused, and never crash")
    func fuzz() {
        var generator = TestRandom.seeded()
        let vocabulary =
            ProgramSubcommand.allCases.flatMap { subcommand in
                [subcommand.rawValue] + subcommand.options.flatMap { [$0.name, $0.short ?? "-"] }
            }
            + [
                "--", "-", "", "=", "--port=", "--port=1", "1", "7001", "-1", "é", "\u{0}", "1=127.0.0.1:7101", "d,",
                "🧑‍🚀",
            ]
        var understood = 0
        for _ in 0..<testSize(quick: 4_000, full: 20_000) {
            let count = Int.random(in: 0...8, using: &generator)
            let arguments = (0..<count).map { _ in
                let word = vocabulary.randomElement(using: &generator)!
                return Int.random(in: 0..<10, using: &generator) == 0 ? scrambled(word, using: &generator) : word
            }
            do throws(UsageError) {
                _ = try ParsedArguments(arguments)
                understood += 1
            } catch {
                #expect(!error.message.isEmpty, "\(arguments)")
            }
        }
        #expect(understood > 100)
    }

    private func scrambled(_ word: String, using generator: inout TestRandom) -> String {
        var characters = Array(word)
        for _ in 0..<Int.random(in: 0...3, using: &generator) {
            let alphabet = "-=:,.0129azé\u{301}\u{0}"
            let position = Int.random(in: 0...characters.count, using: &generator)
            characters.insert(alphabet.randomElement(using: &generator)!, at: position)
        }
        characters.shuffle(using: &generator)
        return String(characters)
    }
}
