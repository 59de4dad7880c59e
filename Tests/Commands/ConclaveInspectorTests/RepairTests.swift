import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveInspector

@Suite("Repairs", .admitted(.computing))
struct RepairTests {
    private let world: RepairWorld

    init() throws { world = try RepairWorld() }

    private func replace(on server: UInt64 = 1, id: String = "r", _ edit: @escaping @Sendable (String) -> String) throws
        -> String
    {
        try world.refusal(on: server) { repairs in
            let old = try await repairs.state("a", of: "till")
            let json = edit(old.json)
            return try await repairs.replaceState("a", of: "till", with: json, revision: old.revision, requestID: id)
                .count
        }
    }

    @Test("a message as JSON gets its answers, and acts once for each request id", .proves("durable-30"))
    func send() throws {
        func send(_ json: String, _ id: String, on server: UInt64 = 1) throws -> DurableRepairs.Receipt {
            try world.repair(on: server) { try await $0.send(json, to: "a", of: "till", requestID: id) }
        }
        for server: UInt64 in [1, 2] {
            #expect(try send(#"{"add":{"_0":5}}"#, "x", on: server).answers.map(\.json) == ["5"])
        }
        #expect(try send(#"{"add":{"_0":5,"_1":null}}"#, "y").answers.map(\.json) == ["10"])
        #expect(try send(#"{"stamp":{"amount":19.99}}"#, "z").answers.isEmpty)
        #expect(try world.till()?.amount == Decimal(1999) / 100 && world.hasLogged(#""y" sends"#))
        #expect(!world.hasLogged(#""total":"#) && !world.hasLogged("19.99"))
        #expect(try send(#"{"refuse":{"inReply":true}}"#, "u").answers.first?.error?.contains("Refusal") == true)
        #expect(throws: RemoteError.self) { try send(#"{"refuse":{"inReply":false}}"#, "v") }
        let mistakes = [
            #"{"add":{}}"#: "'add._0' is missing", #"{"ad":{}}"#: "names no case", "{": "ends too early",
            #"{"remind":{"soon":1}}"#: "not keep 'remind.soon'",
        ]
        for (json, cause) in mistakes {
            let text = try world.refusal { try await $0.send(json, to: "a", of: "till", requestID: "w") }
            #expect(text.hasPrefix("invalid") && text.contains(cause), "\(text)")
        }
    }

    @Test("the owner and a watcher see a replaced state, and the log has the old one", .proves("durable-30"))
    func replacement() throws {
        try world.add(7)
        let cluster = try world.cluster(2)
        let seen = try world.repair { repairs in
            async let watched = cluster.wait(for: Till.self, key: "a", timeout: .seconds(30)) { $0.total == 100 }
            try await cluster.system.clock.sleep(for: .seconds(1))
            let old = try await repairs.state("a", of: "till")
            let json = old.json.replacing(#""total":7"#, with: #""total":100"#)
            try await repairs.replaceState("a", of: "till", with: json, revision: old.revision, requestID: "r")
            return try await watched.total
        }
        #expect(try seen == 100 && world.add(0) == 100 && world.add(1) == 101)
        #expect(world.hasLogged("replaces the state", "Fields: ", "total") && !world.hasLogged(#""total":"#))
    }

    @Test("a replacement among turns in flight loses none and reorders none", .proves("durable-30"))
    func inFlight() throws {
        try world.add(1)
        let tills = try world.cluster(2).host(Till.self)
        let clock = try world.cluster().system.clock
        let (answers, made) = try world.repair { repairs in
            async let answers = {
                var answers: [Int] = []
                // Reads leave the revision as it is, so that some replacements succeed.
                for step in 0..<400 { answers.append(try await tills.ask("a") { .add(step % 8 == 0 ? 1 : 0, $0) }) }
                return answers
            }()
            var made = 0
            for round in 0..<40 {
                let old = try await repairs.state("a", of: "till")
                var till = try TypedJSON.read(Till.self, from: old.json)
                till.total += 1000
                let json = try TypedJSON.text(of: till)
                do {
                    try await repairs.replaceState(
                        "a",
                        of: "till",
                        with: json,
                        revision: old.revision,
                        requestID: "\(round)"
                    )
                    made += 1
                } catch let error as ClusterError where error.reason == .conflict {}
                try await clock.sleep(for: .milliseconds(1))
            }
            return (try await answers, made)
        }
        #expect(made > 0 && made < 40, "the test needs both outcomes")
        #expect(try answers == answers.sorted() && world.add(0) == 51 + 1000 * made)
    }

    @Test("a changed state, a wrong value and a used id are refused; a repeat does nothing", .proves("durable-30"))
    func refusals() throws {
        try world.add(7)
        let old = try world.repair { try await $0.state("a", of: "till") }
        let json = old.json.replacing(#""total":7"#, with: #""total":8"#)
        let change: @Sendable (DurableRepairs, String) async throws -> Bool = {
            try await $0.replaceState("a", of: "till", with: json, revision: old.revision, requestID: $1).wasRepeated
        }
        #expect(try !world.repair { try await change($0, "r") })
        #expect(try world.refusal { try await change($0, "s") }.hasPrefix("conflict"))
        #expect(try replace(id: "back") { _ in old.json } == "no error, but 1")
        #expect(try world.repair(on: 2) { try await change($0, "r") } && world.add(0) == 7)
        #expect(try replace { $0 }.contains("another repair has used this request id"))
        #expect(try replace(id: "t") { $0.replacing("total", with: "totl") }.contains("'total' is missing"))
        #expect(try replace(id: "t") { $0.replacing("{", with: #"{"note":1,"#) }.contains("would not keep 'note'"))
        #expect(try replace(id: "t") { $0.replacing(":7", with: ":7.5") }.hasPrefix("invalid"))
        #expect(try replace(id: "t") { $0.replacing("{", with: #"{"total":1,"#) }.contains("'total' twice"))
    }

    @Test("shown JSON is accepted, and keeps dates, large numbers and unknown fields", arguments: [1, 3])
    func shownJSON(server: UInt64) throws {
        try world.send(.stamp(amount: Decimal(1999) / 100))
        var expected = try #require(try world.till())
        expected.total = 5
        let viewer = try world.viewer(server)
        let shown: KeyReport = try viewer.get("/api/key?kind=till&key=a")
        let json = try #require(shown.stateJSON).replacing(#""total":0"#, with: #""total":5"#)
        let target = "/api/replace?kind=till&key=a&revision=\(shown.revision ?? "")&request="
        if server == 3 {
            let edited = json.replacing("\(UInt64.max)", with: "1")
            #expect(try viewer.send(target + "q", method: "POST", body: edited).body?.contains("keep 'serial'") == true)
        }
        let response = try viewer.send(target + "r", method: "POST", body: json)
        #expect(try response.status == "200 OK" && world.till() == expected, "\(response)")
        #expect(try viewer.send(target + "s", method: "POST", body: json).status == "409 Conflict")
    }

    @Test("an unreadable state can be replaced, and the receipt names what is lost")
    func unreadable() throws {
        struct Other: Encodable { let total = "many", note = "n" }
        let state = StoredState(version: 0, bytes: try encodeDurable(Other()))
        let line = StateLine.text(of: state, try ActorKey(kind: "till", key: "a"), type: nil)
        try world.repair { try await $0.importStates([line], of: "till", requestID: "i") }
        let receipt = try world.repair(on: 3) { repairs in
            let old = try await repairs.state("a", of: "till")
            return try await repairs.replaceState(
                "a",
                of: "till",
                with: #"{"total":3}"#,
                revision: old.revision,
                requestID: "r"
            )
        }
        #expect(try receipt.droppedFields == ["note"] && world.add(1) == 4)
    }

    @Test("a deletion ends the state and the timers once", .proves("durable-30"))
    func deletion() throws {
        try world.add(7)
        try world.send(.remind)
        #expect(
            try world.refusal { try await $0.delete("a", of: "till", revision: "1", requestID: "d") }.hasPrefix(
                "conflict"
            )
        )
        try world.repair(on: 3) { try await $0.delete("a", of: "till", requestID: "d") }
        try world.simulation.advance(by: .seconds(3))
        #expect(try world.till() == nil && world.hasLogged("deletes", "total") && !world.hasLogged(#""total":"#))
        #expect(try world.add(1) == 1)
        #expect(
            try world.repair { try await $0.delete("a", of: "till", requestID: "d") }.wasRepeated && world.add(0) == 1
        )
        #expect(try world.refusal { try await $0.delete("b", of: "till", requestID: "e") }.hasPrefix("notFound"))
    }

    @Test("a job that cannot be read runs once it is corrected", .proves("durable-30"), arguments: [false, true])
    func job(usesShownRevision: Bool) throws {
        try world.send(.bill(cents: 500))
        try world.simulation.advance(by: .seconds(3))
        let viewer = try world.viewer()
        let job = try #require(try viewer.get("/api/jobs", as: ReportPage<JobFailureReport>.self).rows.first)
        let value: ValueReport = try viewer.get("/api/value?job=bill&key=\(job.key)")
        let shown: KeyReport = try viewer.get("/api/key?job=bill&key=\(job.key)")
        #expect(job.state == .unreadable && value.valueJSON == #"{"cents":500}"#)
        let revision = usesShownRevision ? shown.revision ?? "" : value.revision
        let target = "/api/replace?job=bill&key=\(job.key)&request=r"
        func post(_ json: String) throws -> HTTPResponse {
            try viewer.send(target, method: "POST", body: #"{"revision":"\#(revision)","value":\#(json)}"#)
        }
        #expect(try post(value.valueJSON).status == "400 Bad Request")
        #expect(try post(#"{"euros":5}"#).body?.contains(#""droppedFields":["cents"]"#) == true)
        try world.simulation.advance(by: .seconds(2))
        #expect(try world.till()?.bills == [.done(5)] && world.hasLogged("replaces the job"))
        #expect(!world.hasLogged(#""cents":"#))
        #expect(try post(#"{"euros":5}"#).body?.contains(#""wasRepeated":true"#) == true)
    }

    @Test("a kind is removed only when no server runs it and its jobs have ended", .proves("durable-30"))
    func removal() throws {
        try world.add(7)
        try world.send(.remind)
        try world.send(.bill(cents: 500))
        try world.repair { try await $0.send(#"{"add":{"_0":1}}"#, to: "b", of: "till", requestID: "x") }
        let tills: @Sendable (DurableRepairs) async throws -> Int = {
            try await $0.removeKind("till", requestID: "t").count
        }
        let bills: @Sendable (DurableRepairs) async throws -> Int = {
            try await $0.removeJobKind("bill", requestID: "b").count
        }
        for remove in [tills, bills] { #expect(try world.refusal(remove).contains("a server still runs this kind")) }
        try world.retire()
        #expect(try world.refusal(tills).contains("have 1 jobs"))
        #expect(try world.repair(bills) == 1)
        let directory = try world.cluster().durableActors
        #expect(try world.simulation.run { try await directory.kinds() }.map(\.waitingMessages) == [1])
        #expect(try world.repair(tills) == 2 && world.hasLogged("removes the kind") && !world.hasLogged(#""total":"#))
        let left = try world.simulation.run {
            try await directory.read(.seconds(5)) { $0.sizeBytes + $0.jobs.sizeBytes }
        }
        #expect(try left == 0 && world.simulation.run { try await directory.kinds() }.isEmpty)
        world.servers.compareReplicas()
    }
}
