import ConclaveKeyValue
import ConclaveNet
import ConclaveRaft
import ConclaveSystem
import ConclaveTestSupport
import Dispatch
import Foundation
import RaftCore
import RaftTestSupport
import Testing

@testable import ConclaveAdmin
@testable import ConclaveCommand
@testable import ConclaveProgram
@testable import ConclaveStoreNode

@Suite("Subcommands for operators", .admitted(.realTime), .timeLimit(.minutes(1)))
struct AdminTests {
    /// The objects of a subcommand's `--json` output, by the value of one member.
    private func objects(_ outcome: SubcommandOutcome) throws -> [[String: String]] {
        try outcome.lines.map { line in
            let object = try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any]
            return try #require(object).mapValues { "\($0)" }
        }
    }

    @Test("status prints a row per server with etcdctl's columns, one of them the leader")
    func status() async throws {
        let cluster = try TestCluster.ofStore(3)
        let leader = await cluster.settledLeader()
        let people = await cluster.conclave("status")
        #expect(people.code == .success && people.lines.count == 4)
        // Scripts read the columns by position, so add a new one at the end.
        let titles = "ENDPOINT ID VERSION SIZE LEADER LEARNER TERM INDEX APPLIED LAST TERM LAST INDEX ERRORS"
        #expect(people.lines[0].split(separator: " ").joined(separator: " ") == titles)
        let programs = await cluster.conclave("status", "--json")
        let rows = try objects(programs)
        #expect(programs.code == .success && rows.map { $0["id"] } == ["1", "2", "3"])
        for row in rows {
            #expect(row["endpoint"] == cluster.clientAddress(NodeID(UInt64(row["id"] ?? "0") ?? 0)))
            #expect(row["version"] == conclaveVersion && row["errors"] == nil && row["size"] != nil)
            #expect(UInt64(row["term"] ?? "") ?? 0 >= 1 && UInt64(row["applied"] ?? "") ?? 0 >= 1)
            #expect(row["last_term"] != nil && row["last_index"] != nil)
        }
        // Foundation decodes a Boolean as a number, so it is printed as 1 or 0.
        let leaders = programs.lines.filter { $0.contains("\"leader\":true") }
        #expect(leaders.count == 1 && leaders[0].contains("\"id\":\(leader.rawValue),"))
        await cluster.shutdown()
    }

    @Test("members, health, hash and snapshot succeed in both output formats")
    func questions() async throws {
        let cluster = try TestCluster.ofStore(3)
        _ = await cluster.settledLeader()
        let members = await cluster.conclave("members", "--json")
        let rows = try objects(members)
        #expect(members.code == .success && rows.map { $0["id"] } == ["1", "2", "3"])
        for (row, id) in zip(rows, cluster.ids) {
            #expect(row["standing"] == "voter" && row["peer_address"] == cluster.peerAddress(id))
            #expect(row["client_address"] == cluster.clientAddress(id) && row["incarnation"]?.isEmpty == false)
        }
        for subcommand in ["members", "health", "hash", "snapshot"] {
            var people = await cluster.conclave(subcommand)
            // An entry that the leader appended by itself may not have reached all servers yet.
            while people.code != .success, !Task.isCancelled { people = await cluster.conclave(subcommand) }
            #expect(
                people.code == .success && people.lines.count == 4 && people.error.isEmpty,
                "\(subcommand): \(people)"
            )
            #expect(try objects(await cluster.conclave(subcommand, "--json")).count == 3)
        }
        let health = await cluster.conclave("health", "--json")
        #expect(health.lines.allSatisfy { $0.contains("\"health\":true") })
        let hashes = try objects(await cluster.conclave("hash", "--json"))
        #expect(Set(hashes.map { $0["hash"] }).count == 1 && hashes.allSatisfy { $0["hash"]?.count == 16 })
        await cluster.shutdown()
    }

    @Test("health, status and hash fail for servers of two clusters")
    func twoClusters() async throws {
        let pair = try TestCluster.ofStore(2)
        let lone = try TestCluster.ofStore(1)
        _ = await pair.settledLeader()
        let endpoints = [lone.clientAddress(await lone.settledLeader())] + pair.ids.map(pair.clientAddress)
        for subcommand in ["health", "status", "hash"] {
            let outcome = await pair.conclave(subcommand, "--json", endpoints: endpoints)
            #expect(outcome.code == .errorReply)
            #expect(outcome.lines.map { $0.contains("not in the same cluster") } == [true, false, false], "\(outcome)")
        }
        for (found, code) in [(endpoints[...], ExitCode.errorReply), (endpoints[1...], .success)] {
            let ports = try found.map { try HostAddress($0).port }
            let outcome = try await onOwnThread {
                var options = AdminOptions(action: .health)
                options.timeouts = .endless
                options.defaultPorts = ports
                return try runAdmin(options) { _ in }
            }
            #expect(outcome == code, "without --endpoints")
        }
        #expect(await lone.conclave("status", endpoints: [endpoints[0], endpoints[0]]).code == .success)
        await pair.shutdown()
        await lone.shutdown()
    }

    @Test(
        "servers are one cluster while it is founded, and while its members change",
        // Each word has a server's members, itself first. A letter is a known incarnation.
        arguments: [("1a,2 2b,1", 1), ("1a,2b 3c,4d 2b,3c", 1), ("1a,2b 2c,1a", 1), ("1a,2b 2c,1d", 2), ("1a,2 2b", 2)]
    )
    func clusterViews(servers: String, count: Int) {
        func map(_ member: Substring, idName: String) -> RESPReply {
            let incarnation: RESPReply = member.count > 1 ? .bulk(text: String(member.suffix(1))) : .null
            let id = RESPReply.integer(Int64(member.prefix(1)) ?? 0)
            return .map([.init(.bulk(text: idName), id), .init(.bulk(text: "incarnation"), incarnation)])
        }
        let views = servers.split(separator: " ").map { server in
            let members = server.split(separator: ",").map { map($0, idName: "id") }
            return ClusterView("", info: map(server.prefix(2), idName: "node_id"), members: .array(members))
        }
        #expect(ClusterView.clusters(of: views).count == count)
    }

    @Test("a recovered server outweighs an old survivor that has no leader")
    func recoveredView() {
        let weights = [RESPReply.null, .integer(1)].map { leader in
            let info = RESPReply.map([.init(.bulk(text: "leader_id"), leader)])
            return ClusterView.weight(of: [ClusterView("", info: info, members: .array([]))])
        }
        #expect(weights[0] < weights[1])
    }

    @Test("add, promote, transfer and remove work through a follower")
    func orders() async throws {
        let cluster = try TestCluster.ofStore(3, others: 1)
        let leader = await cluster.settledLeader()
        let follower = try #require(cluster.ids.first { $0 != leader })
        let endpoints = [cluster.clientAddress(follower)]
        func order(_ words: String...) async -> SubcommandOutcome {
            // Another election must not fail this test.
            for _ in 0..<100 {
                let outcome = await cluster.conclave(words: words, endpoints: endpoints)
                let passing = ["not the leader", "in progress", "transferred", "NOLEADER"]
                if !passing.contains(where: outcome.error.contains) { return outcome }
            }
            return SubcommandOutcome(code: .software, error: "it never came to a leader")
        }
        let address = cluster.peerAddress(NodeID(4))
        #expect(await order("transfer", "4").error.contains("no member has this id"))
        #expect(await order("promote", "4").code == .errorReply)
        #expect(await order("remove", "4").error.contains("no member has this id"))

        let added = await order("add", "4", address, "--learner")
        #expect(added.code == .success && added.output == "done\n", "\(added)")
        #expect(await order("add", "4", address).error.contains("a member already has this id"))
        #expect(await order("add", "5", address).error.contains("another member has this address"))
        #expect(await order("transfer", "4").error.contains("the target is not a voter"))
        let promoted = await order("promote", "4", "--json")
        #expect(promoted.code == .success && promoted.output == "{\"done\":true}\n", "\(promoted)")
        #expect(await order("promote", "4").output == "done\n")
        #expect(await order("change", "promote", "4", "demote", "1").error.contains("already a voter"))
        for _ in 0..<2 { #expect(await order("transfer", "4").code == .success) }
        // The new leader tells the other servers before it publishes its own status.
        while cluster.status(NodeID(4)).role == .candidate { await Task.yield() }
        #expect(cluster.status(NodeID(4)).role == .leader)
        #expect(await order("transfer").code == .success)
        #expect(cluster.status(NodeID(4)).role != .leader)
        #expect(await order("demote", "4").output == "done\n")
        #expect(await order("demote", "4").output == "done\n")
        let changed = await order("change", "promote", "4", "demote", "\(leader.rawValue)")
        #expect(changed.output == "done\n", "\(changed)")
        while !cluster.status(follower).voters.contains(NodeID(4)) { await Task.yield() }
        #expect(await order("change", "promote", "\(leader.rawValue)", "remove", "4").output == "done\n")
        // A majority commits the change, so the follower may learn of it later.
        while cluster.status(follower).configuration.members.contains(NodeID(4)) { await Task.yield() }
        let members = await cluster.conclave("members", "--json", endpoints: endpoints)
        #expect(try objects(members).map { $0["id"] } == ["1", "2", "3"], "\(members)")
        await cluster.shutdown()
    }

    @Test("add and change refuse a server's client port")
    func clientPort() async throws {
        let cluster = try TestCluster.ofStore(1, others: 1)
        let leader = await cluster.settledLeader()
        for subcommand in [["add"], ["change", "add"]] {
            let outcome = await cluster.conclave(words: subcommand + ["2", cluster.clientAddress(NodeID(2))])
            #expect(outcome.code == .errorReply && outcome.error.contains("--peer-port of server 2"), "\(outcome)")
        }
        #expect(cluster.status(leader).configuration.members == [leader])
        await cluster.shutdown()
    }

    @Test("status reports a stopped server with code 1, and no servers with code 69")
    func unreachable() async throws {
        let cluster = try TestCluster.ofStore(3)
        _ = await cluster.settledLeader()
        // Port 1 is reserved, so no server listens there.
        let endpoints = [cluster.clientAddress(NodeID(1)), "127.0.0.1:1"]
        for subcommand in ["status", "health", "hash", "snapshot"] {
            let outcome = await cluster.conclave(subcommand, "--json", endpoints: endpoints)
            #expect(outcome.code == .errorReply && outcome.lines.count == 2, "\(subcommand): \(outcome)")
            #expect(outcome.lines[1].contains("127.0.0.1:1") && outcome.lines[1].contains("\"errors\":\""))
        }
        // One answer is enough.
        #expect(await cluster.conclave("members", endpoints: ["127.0.0.1:1", endpoints[0]]).code == .success)
        for words in [
            ["status"], ["members"], ["health"], ["hash"], ["snapshot"], ["add", "4", "127.0.0.1:9"], ["remove", "1"],
            ["promote", "1"], ["demote", "1"], ["change", "remove", "1"], ["transfer"],
        ] {
            let outcome = SubcommandOutcome.run(words + ["--endpoints", "127.0.0.1:1"])
            #expect(outcome.code == .unavailable && outcome.output.isEmpty, "\(words): \(outcome)")
            #expect(outcome.error.contains("127.0.0.1:1"))
        }
        await cluster.shutdown()
    }

    @Test("without a leader, status reports errors and changes are refused, with code 1")
    func noLeader() async throws {
        let cluster = try TestCluster.ofStore(3)
        let leader = await cluster.settledLeader()
        for id in cluster.ids where id != leader { await cluster.stop(id) }
        while cluster.status(leader).leader != nil { await Task.yield() }
        let endpoints = [cluster.clientAddress(leader)]
        let health = await cluster.conclave("health", "--json", endpoints: endpoints)
        #expect(health.code == .errorReply && health.output.contains("no leader is known"))
        let status = await cluster.conclave("status", endpoints: endpoints)
        #expect(status.code == .errorReply && status.output.contains("no leader is known"))
        #expect(await cluster.conclave("members", endpoints: endpoints).code == .success)
        for order in ["remove", "promote", "transfer"] {
            let outcome = await cluster.conclave(order, "2", endpoints: endpoints)
            #expect(outcome.code == .errorReply && outcome.error.contains("NOLEADER"), "\(order): \(outcome)")
        }
        await cluster.shutdown()
    }

    @Test(
        "a change that may have been made is not sent to the next server",
        arguments: [nil, "-TIMEOUT no answer\r\n", "-UNKNOWN stopped\r\n"]
    )
    func unknownOutcome(reply: String?) throws {
        let odd = try OddServer(answering: reply)
        let next = try OddServer(answering: "+OK\r\n")
        defer {
            odd.stop()
            next.stop()
        }
        let endpoints = ["--endpoints", "127.0.0.1:1,\(odd.address),\(next.address)"]
        for words in [
            ["add", "4", "127.0.0.1:9"], ["remove", "1"], ["promote", "1"], ["demote", "1"], ["change", "remove", "1"],
            ["transfer"],
        ] {
            let outcome = SubcommandOutcome.run(words + endpoints)
            #expect(outcome.code == .unknownOutcome && outcome.output.isEmpty, "\(words): \(outcome)")
            #expect(outcome.error.contains("outcome is unknown") && outcome.error.contains("conclave status"))
        }
        #expect(next.heard.isEmpty)
        _ = SubcommandOutcome.run(["members"] + endpoints)
        #expect(odd.heard.count == 7 && next.heard.count == 1)
    }

    @Test("a failed --join gives advice for a server")
    func failedJoin() throws {
        let closing = try OddServer(answering: nil)
        defer { closing.stop() }
        let temporary = TemporaryDirectory()
        let path = temporary.path
        var options = NodeOptions(id: NodeID(4), peers: [], clientPort: 0, peerPort: 0, dataDirectory: path)
        for address in [closing.address, "127.0.0.1:1"] {
            options.join = try HostAddress(address)
            let failure = try #require(throws: CommandFailure.self) { try options.findClusterID() }
            #expect(failure.code == .unavailable && failure.message.hasPrefix("--join \(address)"))
            #expect(failure.message.contains("client address") && !failure.message.contains("-p PORT"))
        }
    }

    @Test("a server is found behind many servers that hang")
    func manyHangingServers() throws {
        // It names a leader, so the command does not wait for a better answer.
        let good = try OddServer(answering: "*1\r\n%1\r\n$6\r\nleader\r\n#t\r\n")
        defer { good.stop() }
        let hanging = try (0..<12).map { _ in try Socket.listen(on: .loopback(port: 0)) }
        defer { hanging.forEach { $0.shutdown() } }
        let endpoints = try hanging.map { "\(try #require($0.localAddress))" } + [good.address]
        let words = ["members", "--endpoints", endpoints.joined(separator: ",")]
        let outcome = SubcommandOutcome.run(words, timeouts: TestSettings.measures ? TimeoutOverrides() : .endless)
        #expect(outcome.code == .success && good.heard.count == 1, "\(outcome)")
        // The last of them is asked in the first half of the timeout.
        #expect(headStart(of: 15) == .milliseconds(100))
    }

    @Test("a subcommand connects to all servers before it waits for one", arguments: ["status", "snapshot"])
    func askedTogether(subcommand: String) async throws {
        let cluster = try TestCluster.ofStore(1)
        _ = await cluster.settledLeader()
        let silent = try (0..<4).map { _ in try Socket.listen(on: .loopback(port: 0)) }
        let endpoints = try silent.map { "\(try #require($0.localAddress))" } + [cluster.clientAddress(NodeID(1))]
        async let running = cluster.conclave(subcommand, endpoints: endpoints)
        // The connections close when all four are open. One at a time, the first would wait for ever.
        try await onOwnThread {
            for socket in silent {
                var descriptor = pollfd(fd: socket.descriptor.rawValue, events: Int16(POLLIN), revents: 0)
                #expect(poll(&descriptor, 1, -1) == 1)
            }
            for socket in silent { _ = socket.accept() }
        }
        let outcome = await running
        #expect(outcome.lines.count == 6 && !outcome.lines.contains { $0.contains("answer within") }, "\(outcome)")
        await cluster.shutdown()
    }

    @Test("servers that hang share one timeout, and the others are shown")
    func hangingServers() async throws {
        let cluster = try TestCluster.ofStore(1)
        _ = await cluster.settledLeader()
        // The kernel accepts their connections, but no program reads from them.
        let hanging = try (0..<4).map { _ in try Socket.listen(on: .loopback(port: 0)) }
        defer { hanging.forEach { $0.shutdown() } }
        let dead = try hanging.map { "\(try #require($0.localAddress))" }
        // Only the servers that never answer have a timeout, so a pause of this process changes nothing.
        var limited = TimeoutOverrides.endless
        for socket in hanging { limited.secondsByServer[HostAddress(try #require(socket.localAddress))] = 1 }
        let (timeouts, seconds) = TestSettings.measures ? (TimeoutOverrides(), 3) : (limited, 1)
        let all = dead + [cluster.clientAddress(NodeID(1))]
        let clock = ContinuousClock()
        async let members = cluster.conclave("members", endpoints: all, timeouts: timeouts)
        async let noStatus = cluster.conclave("status", endpoints: dead, timeouts: timeouts)
        for subcommand in testSize(quick: ["status"], full: ["status", "snapshot"]) {
            var outcome = SubcommandOutcome(code: .success)
            let time = await clock.measure {
                outcome = await cluster.conclave(subcommand, endpoints: all, timeouts: timeouts)
            }
            #expect(outcome.code == .errorReply && outcome.lines.count == 6, "\(subcommand): \(outcome)")
            let timedOut = outcome.lines.filter { $0.contains("answer within \(seconds) s") }
            #expect(timedOut == Array(outcome.lines.dropFirst().prefix(4)), "\(outcome)")
            // One at a time, they would take 12 s.
            if TestSettings.measures { #expect(time < .seconds(9), "\(subcommand) took \(time)") }
        }
        #expect(await members.code == .success)
        #expect(await members.lines.count == 2)
        #expect(await noStatus.code == .unavailable)
        await cluster.shutdown()
    }

    @Test(
        "invalid arguments end with code 64 before any server is asked",
        arguments: [
            ("status now", "wrong number of arguments"), ("members 1", "wrong number of arguments"),
            ("health x", "wrong number of arguments"), ("hash x", "wrong number of arguments"),
            ("snapshot 1", "wrong number of arguments"), ("add", "wrong number of arguments"),
            ("add 4", "wrong number of arguments"),
            ("add 4 127.0.0.1:1 5", "wrong number of arguments"), ("remove", "wrong number of arguments"),
            ("remove 1 2", "wrong number of arguments"), ("demote", "wrong number of arguments"),
            ("change", "wrong number of arguments"), ("change remove x", "not an integer"),
            ("change remove 1 promote", "wrong number of arguments"), ("change transfer 1", "syntax error"),
            ("change add 4 nowhere", "nowhere"), ("promote", "wrong number of arguments"),
            ("transfer 1 2", "wrong number of arguments"), ("add x 127.0.0.1:1", "the id: 'x'"),
            ("add 4 nowhere", "the address"), ("add 4 127.0.0.1:99999", "the address"), ("remove 0", "the id: '0'"),
            ("promote -3", "no option -3"), ("transfer 99999999999", "the id: '99999999999'"),
            ("remove é", "the id: 'é'"), ("status --learner", "no option --learner"),
            ("status --endpoints", "needs a value"), ("status --endpoints ,", "--endpoints"),
            ("status --endpoints 127.0.0.1:1 --port 1", "pass only one"), ("health --port 0", "from 1 to 65535"),
            ("hash --json=yes", "takes no value"), ("promote 1 --json --json", "given twice"),
        ]
    )
    func usage(line: String, expected: String) {
        let outcome = SubcommandOutcome.run(line.split(separator: " ").map(String.init))
        #expect(outcome.code == .usage && outcome.output.isEmpty)
        #expect(outcome.error.contains(expected) && outcome.error.contains("--help' for the details"), "\(outcome)")
    }

    @Test("random RAFT commands get errors and do not change the members")
    func garbage() async throws {
        let cluster = try TestCluster.ofStore(1)
        _ = await cluster.settledLeader()
        let address = cluster.clientAddress(NodeID(1)).split(separator: ":")
        let port = try #require(UInt16(address[1]))
        let before = cluster.status(NodeID(1)).configuration
        var random = TestRandom.seeded()
        let requests = (0..<testSize(quick: 100, full: 400)).map { Self.garbage(round: $0, &random) }
        let replies = try await onOwnThread {
            var connection = try RESPClient.open(
                ClientOptions(port: port, resp3: true, timeoutSeconds: endlessSeconds)
            )
            return try requests.map { try connection.ask($0) } + [try connection.ask(["PING"])]
        }
        #expect(replies.last == .simple("PONG"))
        for (words, reply) in zip(requests, replies) {
            guard case .failure(let error) = reply else {
                Issue.record("\(words.map(\.count)): \(reply)")
                continue
            }
            // The reply is always one short line.
            #expect(!error.message.utf8.contains { $0 == 10 || $0 == 13 } && error.message.utf8.count < 1_000)
        }
        #expect(cluster.status(NodeID(1)).configuration == before)
        await cluster.shutdown()
    }

    private static func garbage(round: Int, _ random: inout TestRandom) -> [[UInt8]] {
        let names = ["RAFT.NODE", "RAFT.TRANSFER_LEADER", "RAFT.SNAPSHOT", "RAFT.INFO", "RAFT.HASH"]
        var words = [Array(names[Int.random(in: names.indices, using: &random)].utf8)]
        // Includes real subcommands, so that more of the parser is reached.
        if round % 3 == 0 {
            words = ["RAFT.NODE", ["ADD", "REMOVE", "PROMOTE"][round / 3 % 3]].map { Array($0.utf8) }
        }
        for _ in 0..<Int.random(in: 1...5, using: &random) {
            let size = round % 50 == 0 ? 300_000 : Int.random(in: 0...20, using: &random)
            words.append((0..<size).map { _ in UInt8.random(in: 0...255, using: &random) })
        }
        return words
    }
}
