import ConclaveCluster
import ConclaveTestSupport
import Foundation
import Testing

private struct Order: DurableBehavior {
    static let kind = "order"
    enum Message: Codable {
        case place(Int, Reply<Done>)
        case remind(note: String)
        case charged(JobOutcome<Int>)
    }
    var cents = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        guard case .place(let amount, let reply) = message else { return }
        cents = amount
        try turn.startTimer("remind", after: .seconds(86_400), send: .remind(note: "soon"))
        try turn.send(amount, to: Ledger.self, key: "all")
        try turn.start(Charge(cents: amount))
        reply()
    }
}

private struct Ledger: DurableBehavior {
    static let kind = "ledger"
    func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

private struct Charge: DurableJob {
    static let kind = "charge"
    let cents: Int
    func message(for outcome: JobOutcome<Int>) -> Order.Message { .charged(outcome) }
}

private struct NextOrder: DurableBehavior {
    static let kind = "order"
    static let version = 1
    enum Message: Codable { case remind }
    func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {}
}

private struct NextLedger: DurableBehavior {
    static let kind = "ledger"
    func receive(_ message: consuming String, _ turn: inout Turn<Self>) {}
}

private struct NextCharge: Codable { let euros: Int }

/// Differs from the `Notebook` of the releases' data.
private struct Notebook: DurableBehavior {
    static let kind = "notebook"
    static let version = 2
    var isOpen = 0
    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

@Suite(.admitted(.realTime)) final class TypeReportTests {
    private let temporary: TemporaryDirectory
    private var folder: URL { temporary.url }

    init() throws { temporary = try .created() }

    private func path(_ name: String) -> String { folder.appending(path: name).path }

    private func contents() throws -> [String: Data?] {
        let names = try FileManager.default.subpathsOfDirectory(atPath: folder.path)
        return Dictionary(uniqueKeysWithValues: names.map { ($0, FileManager.default.contents(atPath: path($0))) })
    }

    /// Two orders are in the backup and in the snapshot. The third is only in the log.
    private func openShop() async throws -> ActorSystem {
        let system = ActorSystem("shop", workers: 2, failureOutput: .none)
        let cluster = try await ActorCluster(directory: path("data"), in: system)
        for number in 1...3 {
            if number == 3 { try await cluster.saveBackup(to: path("backup"), timeout: .seconds(120)) }
            _ = try await cluster.host(Order.self).ask("\(number)", timeout: .seconds(120)) { .place(number, $0) }
        }
        return system
    }

    @Test("each state, message and job of a backup or a directory is checked", .proves("types-3"))
    func everything() async throws {
        let system = try await openShop()
        // The server still has the lock.
        #expect(try TypeReport(checking: [], against: path("data")).findings.first?.count == 3)
        await system.shutdown()
        let before = try contents()
        for (name, count) in [("backup", 2), ("data", 3)] {
            let same = try TypeReport(checking: [Order.self, Ledger.self], jobs: [Charge.self], against: path(name))
            #expect(same.findings.isEmpty && same.description == "the types fit the stored data")
            let next = try TypeReport(
                checking: [NextOrder.self, NextLedger.self],
                jobInputs: ["charge": NextCharge.self],
                against: path(name)
            )
            let expected: Set = [
                "order state kept cents", "order timer refused remind.note", "order job outcome refused ",
                "ledger send refused ", "charge job input refused euros",
            ]
            let found = next.problems.map { "\($0.kind) \($0.subject) \($0.effect) \($0.fields.joined())" }
            #expect(Set(found) == expected && next.problems.allSatisfy { $0.count == count }, "\(next)")
            let partial = try TypeReport(checking: [Order.self], against: path(name))
            #expect(partial.problems.map { "\($0.kind) \($0.effect)" } == ["charge unchecked", "ledger unchecked"])
        }
        #expect(try contents() == before)
    }

    @Test("a report names each state whose value decoding changes")
    func changedValues() async throws {
        struct Clamping: DurableBehavior {
            static let kind = "order"
            var cents = 0

            init() {}
            init(from decoder: any Decoder) throws { cents = try min(1, Order(from: decoder).cents) }
            func receive(_ message: consuming Order.Message, _ turn: inout Turn<Self>) {}
        }
        await (try openShop()).shutdown()
        let report = try TypeReport(checking: [Clamping.self, Ledger.self], jobs: [Charge.self], against: path("data"))
        #expect(report.problems.map { "\($0.effect) \($0.fields.joined()) \($0.count)" } == ["altered cents 2"])
    }

    @Test("a report names a changed value of init()", .proves("migration-4"))
    func changedDefault() async throws {
        struct Generous: DurableBehavior {
            static let kind = "order"
            var cents = 500

            func receive(_ message: consuming Order.Message, _ turn: inout Turn<Self>) {}
        }
        await (try openShop()).shutdown()
        let report = try TypeReport(checking: [Generous.self, Ledger.self], jobs: [Charge.self], against: path("data"))
        #expect(report.problems.map(\.fields) == [["cents"]] && "\(report)".contains(#"init() of "order""#))
    }

    @Test("data that cannot be read whole is an error, and never an empty report", .proves("types-3"))
    func unreadable() async throws {
        await (try openShop()).shutdown()
        try FileManager.default.createDirectory(atPath: path("empty"), withIntermediateDirectories: true)
        var backup = try #require(FileManager.default.contents(atPath: path("backup")))
        backup[100] ^= 1
        try backup.write(to: URL(filePath: path("damaged")))
        for name in try FileManager.default.contentsOfDirectory(atPath: path("data")) where name.hasPrefix("segment") {
            try FileManager.default.removeItem(atPath: path("data/" + name))
        }
        for name in ["missing", "empty", "damaged", "data"] {
            let error = #expect(throws: ClusterError.self) { try TypeReport(checking: [], against: path(name)) }
            #expect(error?.description.contains("\(name) cannot be checked") == true)
        }
        #expect(throws: ClusterError.self) {
            try TypeReport(checking: [Order.self, NextOrder.self], against: path("backup"))
        }
    }

    @Test(
        "the data of each release is checked",
        .proves("types-3"),
        arguments: ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0", "0.10.0"]
    )
    func releases(release: String) throws {
        func unpack(_ archive: String) throws { try unpackRecording("\(release)/\(archive)", into: folder.path) }
        try unpack("durable")
        // The archives leave out the zeros at the end of a segment.
        let segment = try FileHandle(forWritingTo: folder.appending(path: "1/segment-0000000000000001.wal"))
        try segment.truncate(atOffset: 64 << 20)
        try segment.close()
        try unpack("durable-backup")
        for name in ["1", "backup"] {
            let problems = try TypeReport(checking: [Notebook.self], against: path(name)).problems
            #expect(problems.contains { $0.subject == .state && $0.fields == ["isOpen"] }, "\(problems)")
            #expect(problems.contains { $0.subject == .setAside && $0.effect == .refused }, "\(problems)")
        }
        guard release != "0.2.0" else { return }
        try unpack("jobs-backup")
        let jobs = try TypeReport(checking: [], jobInputs: ["unhosted": NextCharge.self], against: path("backup"))
        #expect(jobs.problems.contains { $0.kind == "unhosted" && $0.fields == ["euros"] }, "\(jobs)")
    }
}
