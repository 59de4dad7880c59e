import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite("What repairs read", .admitted(.computing))
struct RepairFormatTests {
    private func damaged(_ sample: [UInt8], _ random: inout TestRandom) -> [UInt8] {
        var bytes = sample
        for _ in 0...random.below(3) {
            let place = random.below(bytes.count)
            let noise = random.below(2) == 0 ? random.bytes(random.below(3)) : [sample[random.below(sample.count)]]
            bytes.replaceSubrange(place..<place + random.below(2), with: noise)
        }
        return bytes
    }

    @Test("JSON keeps its digits, and what is not JSON is refused")
    func json() throws {
        let sample = #"{"a":[18446744073709551615,-0.10000000000000000001e+3,true,null],"\u00e9":"\ud83d\ude00\n\/"}"#
        let text = #"{"a":[18446744073709551615,-0.10000000000000000001e+3,true,null],"é":"😀\n/"}"#
        #expect(try JSONTree(parsing: Array(sample.utf8)).text == text)
        let wrong = [
            "", "[1,]", "{,}", #"{"a":1,}"#, "01", "1.", "-", "+1", "NaN", "1 2", "'a'", #""\ud83d""#, #""\u+123""#,
        ]
        for text in wrong + ["\"\n\"", String(repeating: "[", count: 100_000)] {
            #expect(throws: ClusterError.self, "\(text.prefix(20))") { try JSONTree(parsing: Array(text.utf8)) }
        }
        var random = TestRandom.seeded()
        for _ in 0..<testSize(quick: 2000, full: 20_000) {
            guard let tree = try? JSONTree(parsing: damaged(Array(sample.utf8), &random)) else { continue }
            #expect(try JSONTree(parsing: Array(tree.text.utf8)).matches(tree))
        }
    }

    @Test("a date's text gives the same date again")
    func dates() throws {
        #expect(Date(timeIntervalSince1970: 951_782_400.123).exactText == "2000-02-29T00:00:00.123Z")
        #expect(Date(microseconds: 1_798_761_599_000_001).exactText == "2026-12-31T23:59:59.000001Z")
        #expect(Date(exactText: "1970-01-01 01:30:01+01:30") == Date(timeIntervalSince1970: 1))
        for text in ["2026-02-29T00:00:00Z", "2026-01-01T00:00:00", "2026-01-01", "2026-1-01T00:00:00Z"] {
            #expect(Date(exactText: text) == nil)
        }
        var random = TestRandom.seeded()
        let some = (0..<2000).map { _ in Date(timeIntervalSinceReferenceDate: .random(in: -7e10...3e11, using: &random))
        }
        let dates = some + [.distantPast, .distantFuture, .now, Date(timeIntervalSinceReferenceDate: 1e-20)]
        #expect(try TypedJSON.read([Date].self, from: TypedJSON.text(of: dates)) == dates)
        for _ in 0..<2000 {
            _ = Date(
                exactText: String(decoding: damaged(Array("2026-12-31T23:59:59.01-01:00".utf8), &random), as: UTF8.self)
            )
        }
    }

    @Test("dates are Gregorian from the year 0 to 9999, also before 1582")
    func earlyDates() {
        let cases: [String: Double] = [
            "0000-01-01T00:00:00.000Z": -62_167_219_200, "0000-02-29T00:00:00.000Z": -62_162_121_600,
            "0000-12-30T00:00:00.000Z": Date.distantPast.timeIntervalSince1970,
            "1582-10-14T23:59:59.500Z": -12_219_292_800.5, "9999-12-31T23:59:59.000Z": 253_402_300_799,
        ]
        for (text, seconds) in cases {
            let date = Date(timeIntervalSince1970: seconds)
            #expect(date.exactText == text && Date(exactText: text) == date)
        }
        #expect(Date(exactText: "1500-02-29T00:00:00Z") == nil)
        for seconds in [-62_167_219_201, 253_402_300_800, Double.nan] {
            #expect(Date(timeIntervalSince1970: seconds).exactText == nil)
        }
    }

    @Test("a search reads each date that a repair reads, and shorter forms")
    func searchDates() throws {
        for text in ["1970-01-01T01:00:00+0100", "1970-01-01 00:00:00z", try #require(Date.distantPast.exactText)] {
            let exact = try #require(Date(exactText: text))
            #expect(Date(searchText: text) == exact)
        }
        for text in ["1970-01-02", "1970-01-02T00:00", "1970-01-02T00:00:00", "1970-01-02T00:00:00.000000000001Z"] {
            #expect(Date(searchText: text) == Date(timeIntervalSince1970: 86_400))
        }
        for text in ["", "1970-02-31", "1970-01-02T00", "1970-01-02T00:00:00+"] {
            #expect(Date(searchText: text) == nil)
        }
    }

    @Test("a stored form shows the dates in lists, and under keys with numbers")
    func placesOfDates() throws {
        struct Known: Codable { let days: [[Int: Date]] }
        struct Stored: Codable { var days = [[0: Date(timeIntervalSinceReferenceDate: 0)]], other = 0.0 }
        let shown = try #require(ShownValue(encodeDurable(Stored()), as: Known.self))
        #expect(shown.json == #"{"days":[{"0":"2001-01-01T00:00:00.000Z"}],"other":0.0}"#)
    }

    @Test("damaged lines and damaged commands are refused, or applied without a crash")
    func garbage() throws {
        var random = TestRandom.seeded()
        let actor = try ActorKey(kind: "till", key: "a")
        let state = StoredState(version: 0, bytes: try encodeDurable(Till()))
        let lines = [nil, Till.self].map { Array(StateLine.text(of: state, actor, type: $0, cluster: "1").utf8) }
        var part = ImportPart(kind: actor.kind, lines: 1..<2, entries: [.init(key: actor.key, line: 1, state: state)])
        part.isLast = true
        let changes: [Repair.Change] = [
            .importPart(part), .replace(actor, state, revision: state.bytes.revision), .removeKind(actor.kind),
            .delete(actor, revision: 0, isForced: true),
            .replaceJob(StoredJob(try ActorKey(job: "j", of: "bill"), bytes: [1]), revision: 1),
        ]
        var table = DurableTable()
        for round in 0..<testSize(quick: 1000, full: 10_000) {
            _ = try? StateLine.entry(damaged(lines[round % 2], &random), line: 1, of: actor.kind, type: Till.self)
            let command = DurableCommand.repair(
                Repair(
                    request: try .init("\(round)", for: []),
                    change: changes[round % 5],
                    planned: round % 3 == 0 ? .init(basis: 0) : nil
                )
            )
            #expect(try DurableCommand.decode(command.encoded[...]).0 == command)
            guard let (other, time) = try? DurableCommand.decode(damaged(command.encoded, &random)[...]) else {
                continue
            }
            var output = DurableTable.Output()
            _ = try? table.apply(other, at: time, Ownership(), &output)
        }
    }
}
