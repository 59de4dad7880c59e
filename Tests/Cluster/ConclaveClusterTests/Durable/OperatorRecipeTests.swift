// The recipes of "The inspector" and "When something goes wrong", and the exports of "Following changes". Each test
// sends the requests of `conclave inspect`. `Scripts/scenarios/recipes` runs the commands themselves.

import Conclave
import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveInspector

private let greeting = JobKind("greeting", input: String.self, outcome: Order.Message.greeted)

private struct Order: DurableBehavior {
    static let kind = "order"
    enum Message: Codable {
        case place(item: String), add(cents: Int), ship, shipLater, greet, greeted(JobOutcome<String>)
    }
    struct NotPlaced: Error {}
    var step = "new", item = "", cents = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .place(let item): self = Self(step: "charging", item: item, cents: 500)
        case .add(let amount): cents += amount
        case .ship where step == "new": throw NotPlaced()
        case .ship: step = "shipped"
        case .shipLater: try turn.send(.ship, to: Self.self, key: turn.key)
        case .greet: try turn.start(greeting, with: item)
        case .greeted(.done(let text)): step = "greeted \(text)"
        case .greeted: step = "cancelled"
        }
    }
}

/// All that either build stores.
private struct StoredOrder: Decodable, Equatable {
    var step = "charging", item = "lmap", cents = 500
    var addedTurns: Int?
}

private struct ExportLine: Decodable { let key: String, state: StoredOrder? }

private func parsed<Value: Decodable>(_ json: String?) throws -> Value {
    try JSONDecoder().decode(Value.self, from: Data((json ?? "null").utf8))
}

/// Sends requests to one server's inspector, without sockets.
private struct Console {
    let cluster: ActorCluster
    private let inspector: InspectedProgram
    private let requestCount = SharedValue(0)

    init(_ cluster: ActorCluster) throws {
        self.cluster = cluster
        inspector = try cluster.system.spawnSupervisor("inspector") {
            try InspectedProgram(cluster: cluster, allowsChanges: true, isSimulated: true, under: $0)
        }.children
    }

    /// With a body, the method is POST.
    func response(to target: String, body: String? = nil) async throws -> HTTPResponse {
        let head = "\(body == nil ? "GET" : "POST") \(target) HTTP/1.1\r\nHost: localhost\r\n\r\n"
        var parser = HTTPParser()
        var request = try #require(try parser.append(Array(head.utf8)))
        request.bodyBytes = Array((body ?? "").utf8)
        let question = try Question(request, isFromLoopback: true, password: nil, allowsChanges: true)
        return await inspector.response(to: question)
    }

    func ask<Report: Decodable>(_ route: String, body: String? = nil, for type: Report.Type) async throws -> Report {
        let response = try await response(to: "/api/" + route, body: body)
        try #require(response.status == "200 OK", "\(route): \(response)")
        return try parsed(response.body)
    }

    /// Makes a dry run, and commits its plan.
    func change(_ route: String, _ body: String = "") async throws {
        requestCount.value += 1
        let route = route + "&request=\(cluster.local.process)-\(requestCount.value)"
        let plan = try #require(try await ask(route + "&dry-run=1", body: body, for: RepairReport.self).plan)
        let report = try await ask(route + "&plan=\(plan.id)", body: body, for: RepairReport.self)
        #expect(report.done && !report.wasRepeated && report.droppedFields.isEmpty)
    }

    func refusal(of route: String, _ body: String = "") async throws -> String {
        let response = try await response(to: "/api/\(route)&request=refused", body: body)
        #expect(response.status.hasPrefix("4"))
        return response.body ?? ""
    }

    func send(_ name: String, _ payload: String = "", to key: Int) async throws {
        try await change("send?kind=order&key=\(key)", #"{"\#(name)":{\#(payload)}}"#)
    }

    func place(_ key: Int) async throws { try await send("place", #""item":"lmap""#, to: key) }

    func order(_ key: Int) async throws -> StoredOrder? {
        try await parsed(cluster.durableActors.actor("\(key)", of: "order").stateJSON)
    }

    func sleep(seconds: Double) async throws { try await cluster.system.clock.sleep(for: .seconds(seconds)) }

    func backup() async throws -> Data {
        for _ in 0..<100 {
            if let id = try await ask("backup?request=b", body: "", for: BackupReport.self).id {
                let part = try await ask("backup-part?id=\(id)&offset=0", for: BackupPart.self)
                return try #require(Data(base64Encoded: part.base64))
            }
            try await sleep(seconds: 0.1)
        }
        throw AskError.timeout
    }
}

@Suite("An operator's recipes in an upgrade and a rollback", .admitted(.realTime))
struct OperatorRecipeTests {
    /// Each stage begins with a new order, whose key is the stage. The next build has placed order 3.
    private func deploy(
        setUp: @escaping @Sendable (ActorCluster) throws -> Void = { _ in },
        _ recipe: @escaping @Sendable (_ stage: Int, Console) async throws -> Void
    ) throws {
        let deployment = try RollingDeployment([Order.self], allowsReferences: false, setUp: setUp)
        deployment.simulation.allowFailures { _, error in "\(error)".contains("NotPlaced") }
        try deployment.run { stage, cluster in
            let console = try Console(cluster)
            try await console.place(stage)
            try await recipe(stage, console)
        }
    }

    @Test("each build finds, counts and shows the orders of both")
    func finding() throws {
        try deploy { stage, console in
            let stuck = try await console.ask(
                "keys?kind=order&where=step%3Dcharging&idle=1s",
                for: FoundKeysReport.self
            )
            #expect(stuck.rows.sorted() == (0..<stage).map(String.init))
            let count = try await console.ask("count?kind=order&by=step&where=cents%3E%3D100", for: CountReport.self)
            #expect(count.rows.map(\.value) == ["charging"] && count.keys == stage + 1)
            for path in ["/livez", "/readyz", "/metrics", "/api/status", "/api/kinds"] {
                #expect(try await console.response(to: path).status == "200 OK")
            }
            guard stage >= 3 else { return }
            let shown = try await console.ask("key?kind=order&key=3", for: KeyReport.self)
            #expect(try parsed(shown.stateJSON) == StoredOrder(addedTurns: 1))
            let found = try await console.ask("keys?kind=order&where=addedTurns%3D1", for: FoundKeysReport.self)
            #expect(found.rows.contains("3") && !found.rows.contains("0"))
        }
    }

    @Test("a correction changes only its field")
    func correcting() throws {
        try deploy { stage, console in
            for key in 0...stage {
                var expected = try #require(try await console.order(key))
                let value = try await console.ask("value?kind=order&key=\(key)", for: ValueReport.self)
                let json = value.valueJSON.replacing(expected.item, with: "lamp \(stage)")
                try await console.change("replace?kind=order&key=\(key)&revision=\(value.revision)", json)
                expected.item = "lamp \(stage)"
                if RollingDeployment.upgrades.contains(stage) { expected.addedTurns = expected.addedTurns ?? 0 }
                #expect(try await console.order(key) == expected)
            }
            try await console.send("add", #""cents":1"#, to: 0)
            #expect(try await console.order(0)?.cents == 501 + stage)
        }
    }

    @Test("an edited export is imported, unless the build would lose a field")
    func correctingMany() throws {
        try deploy { stage, console in
            let key = min(stage, 3)
            let old = try #require(try await console.order(key))
            let lines = try await console.ask("export?kind=order&moment=1", for: ExportPage.self).rows
            let edited = lines.joined(separator: "\n").replacing(old.item, with: "lamp \(stage)")
            let route = "import?kind=order&replace=1"
            guard stage > 3 else {
                try await console.change(route, edited)
                return #expect(try await console.order(key)?.item == "lamp \(stage)")
            }
            #expect(try await console.refusal(of: route, edited).contains("remove 'stored'"))
            let bare = edited.replacing(/,"stored":"[^"]*"/, with: "")
            for lines in [bare, bare.replacing(/,"addedTurns":\d+/, with: "")] {
                #expect(try await console.refusal(of: route, lines).contains("addedTurns"))
            }
            #expect(try await console.order(key) == StoredOrder(item: "lamp 3", addedTurns: 1))
        }
    }

    @Test("a job that was paused before a restart is retried, replaced or cancelled")
    func pausedJobs() throws {
        let isDown = SharedValue(true)
        try deploy { cluster in
            try cluster.run(greeting, options: JobOptions(attempts: 1, pausesAfterLastAttempt: true)) { item, _ in
                if isDown.value { throw AskError.timeout }
                return item
            }
        } _: { stage, console in
            let keys = try await console.ask("keys?job=greeting", for: ReportPage<String>.self).rows
            try #require(keys.count == min(stage, 1))
            if let key = keys.first {
                #expect(try await console.response(to: "/api/jobs").body?.contains(key) == true)
                isDown.value = false
                let verb = ["retry", "replace", "cancel"][stage % 3]
                if verb == "replace" {
                    let job = try await console.ask("value?job=greeting&key=\(key)", for: ValueReport.self)
                    let json = job.valueJSON.replacing("lmap", with: "lamp")
                    try await console.change("replace?job=greeting&key=\(key)&revision=\(job.revision)", json)
                } else {
                    _ = try await console.ask(
                        "\(verb)-job?kind=greeting&key=\(key)",
                        body: "",
                        for: InterventionReport.self
                    )
                }
                try await console.sleep(seconds: 0.5)
                let steps = ["retry": "greeted lmap", "replace": "greeted lamp", "cancel": "cancelled"]
                #expect(try await console.order(stage - 1)?.step == steps[verb])
            }
            isDown.value = true
            try await console.send("greet", to: stage)
            try await console.sleep(seconds: 0.5)
        }
    }

    @Test("a failing send of the other build is set aside, and is retried or discarded")
    func setAside() throws {
        try deploy { stage, console in
            let keys = [10, 20].map { $0 + stage / 3 }
            if [0, 3].contains(stage) { for key in keys { try await console.send("shipLater", to: key) } }
            guard [1, 4].contains(stage) else { return }
            try await console.sleep(seconds: 20)
            let messages = try await console.cluster.durableActors.setAsideMessages()
            for (key, verb) in zip(keys, ["retry", "discard"]) {
                let message = try #require(messages.first { $0.key == "\(key)" })
                try await console.place(key)
                _ = try await console.ask("\(verb)?id=\(message.id)", body: "", for: InterventionReport.self)
                try await console.sleep(seconds: 0.5)
                #expect(try await console.order(key)?.step == (verb == "retry" ? "shipped" : "charging"))
            }
        }
    }

    @Test("a retired kind returns from its export, with a field that the build lacks")
    func retiring() throws {
        let file = SharedValue("")
        try RollingDeployment([]).run { stage, cluster in
            let console = try Console(cluster)
            switch stage {
            case 0:
                try await Order.host(on: cluster, isUpgraded: true)
                try await console.place(17)
            case 1, 2: #expect(try await console.refusal(of: "remove?kind=order").contains("still runs"))
            case 3:
                let lines = try await console.ask("export?kind=order&moment=1", for: ExportPage.self).rows
                file.value = lines.joined(separator: "\n")
                try await console.change("remove?kind=order")
                #expect(try await console.order(17) == nil)
            default:
                try await Order.host(on: cluster, isUpgraded: false)
                if stage == 4 { try await console.change("import?kind=order", file.value) }
                try await console.send("add", #""cents":1"#, to: 17)
                #expect(try await console.order(17) == StoredOrder(cents: 497 + stage, addedTurns: 1))
            }
        }
    }

    @Test("nightly exports keep a copy exact, and CSV has the columns of its build")
    func exports() throws {
        let position = SharedValue<String?>(nil)
        let copy = SharedValue<[String: StoredOrder]>([:])
        try deploy { stage, console in
            if stage > 0 { try await console.send("ship", to: stage - 1) }
            if stage > 2 { try await console.change("delete?kind=order&key=\(stage - 3)") }
            let route = position.value.map { "export?kind=order&position=\($0)" } ?? "follow?kind=order"
            let page = try await console.ask(route, body: stage == 0 ? "" : nil, for: ExportPage.self)
            position.value = page.position
            let lines: [ExportLine] = try page.rows.map(parsed)
            #expect(lines.map(\.key).sorted() == [stage - 3, stage - 1, stage].filter { $0 >= 0 }.map(String.init))
            for line in lines { copy.value[line.key] = line.state }
            for key in 0...stage {
                var copied = copy.value["\(key)"]
                // The next build exports its default for a field that is not stored.
                if copied?.addedTurns == 0 { copied?.addedTurns = nil }
                #expect(try await console.order(key) == copied)
            }
            guard stage > 0 else { return }
            let sheet = try await console.ask("export?kind=order&table=1&where=step%3Dshipped", for: ExportPage.self)
            let table = try #require(sheet.table)
            #expect(table.rows.count == min(stage, 2))
            for row in table.rows {
                let cells = Dictionary(uniqueKeysWithValues: zip(table.columns, row))
                #expect(cells["item"] == .text("lmap") && cells["cents"] == .word("500"))
                let key = try #require(copy.value.keys.first { cells["key"] == .text($0) })
                let turns = ExportCell.word("\(copy.value[key]?.addedTurns ?? 0)")
                #expect(cells["addedTurns"] == (RollingDeployment.upgrades.contains(stage) ? turns : nil))
            }
        }
    }

    /// A simulation cannot restore, so that step uses real files.
    @Test("each build restores the other's backup with all fields", arguments: [(0, true), (3, false)])
    func restoring(from backupStage: Int, isUpgraded: Bool) async throws {
        let temporary = try TemporaryDirectory.created()
        let root = temporary.url
        let content = SharedValue(Data())
        try deploy { stage, console in
            if stage == backupStage { content.value = try await console.backup() }
        }
        let backup = root.appending(path: "shop.backup")
        try content.value.write(to: backup)
        let type: any DurableBehavior.Type = isUpgraded ? NextBuild<Order>.self : Order.self
        #expect(try TypeReport(checking: [type], against: backup.path).problems.isEmpty)

        var options = ActorClusterOptions(directory: root.path + "/new-data")
        options.name = "shop-2"
        options.restoreFrom = backup.path
        // The addresses in this backup are not those of a server of this test.
        options.isRestoreForced = true
        let cluster = try await ActorCluster(options, in: ActorSystem("shop", workers: 2, failureOutput: .none))
        try await Order.host(on: cluster, isUpgraded: isUpgraded)
        let key = "\(backupStage)"
        let timeout = Duration.seconds(120)
        try await cluster.durableRepairs.send(#"{"ship":{}}"#, to: key, of: "order", requestID: "s", timeout: timeout)
        let keys = try await cluster.durableActors.keys(of: "order", timeout: timeout)
        let order = try await cluster.durableActors.actor(key, of: "order", timeout: timeout)
        await cluster.system.shutdown()
        #expect(keys == (0...backupStage).map(String.init))
        #expect(try parsed(order.stateJSON) == StoredOrder(step: "shipped", addedTurns: 1))
    }
}
