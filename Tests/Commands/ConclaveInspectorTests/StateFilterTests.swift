import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveInspector

private struct Sample: Codable {
    enum Step: Codable { case new, charging(attempt: Int) }
    struct Money: Codable { var amount = Decimal(5) }
    struct Line: Codable { let item: String, count: Int }

    var step = Step.charging(attempt: 2)
    var name = "Ann Lee", zip = "01234", empty = "", word = "null"
    var big = UInt64.max, debt = -300, isPaid = false
    var weight = 0.1, share = Float(0.1)
    var total = Decimal(1999) / 100
    var placed = Date(timeIntervalSince1970: 86_400.1234)
    var id = UUID(uuidString: "E621E1F8-C36C-495A-93FC-0C247A3E6E5F")
    var link = URL(string: "https://example.test/a")
    var note: String?
    var lines = [Line(item: "tea", count: 1), Line(item: "pot", count: 3)]
    var tags = ["gift"], none = [Int]()
    var prices = ["a.b": 7]
    var fee = Money()
}

@Suite("Conditions on stored states", .admitted(.computing))
struct StateFilterTests {
    private func matches(_ text: String) throws -> Bool? {
        let condition = try StateCondition(text)
        return WireValue.read(try encodeDurable(Sample())) { condition.test($0).isMet }
    }

    @Test("one text may have several conditions, and other syntax is refused")
    func lists() throws {
        func filter(_ texts: [String]) throws -> KeyFilter {
            try KeyFilter(kind: KindName("k", isJob: false), conditions: texts)
        }
        let lists = [
            "a=b c>3": ["a=b", "c>3"], " a != b AND c >= 3": ["a!=b", "c>=3"], "a=New York": ["a=New York"],
            #"a["x y"]="b \" c=d" e=f"#: [#"a["x y"]="b \" c=d""#, "e=f"], "a=b== c=d": ["a=b==", "c=d"],
        ]
        for (text, parts) in lists {
            let expected = try parts.map { try StateCondition($0) }
            #expect(try filter([text]).conditions == expected, "\(text)")
        }
        for text in ["a=b or a=c", "a='b'", "a<>b", "a=>3", "a=b,c=d", "a=b, c=d", "a=b&&c=d", "a=New York c=d"] {
            #expect(throws: ClusterError.self, "\(text)") { try filter([text]) }
        }
    }

    @Test("a condition compares each sort of value as its owner would")
    func conditions() throws {
        let met = [
            "step=charging", "step == charging", "step!=new", "step.charging.attempt>=2", "name=Ann Lee",
            #"name="Ann Lee""#, "name<B", "zip=01234", "empty=", #"word="null""#, "word!=null",
            "big=18446744073709551615", "big>18446744073709551614", "debt=-300", "debt<-299.5", "debt=-3e2",
            "isPaid=false", "weight=0.1", "share=0.1", "total=19.990", "total>19.989999999999999999", "total<1e300",
            "placed>1970-01-02", "placed<1970-01-02T00:01", "placed=1970-01-02T00:00:00.123Z",
            "placed=1970-01-02T01:00:00.123+01:00", "id=e621e1f8-c36c-495a-93fc-0c247a3e6e5f",
            "link=https://example.test/a", "note=null", "note!=x", "lines.item=pot", "lines[0].item=tea",
            "lines.1.count=3", "tags=gift", "none=null", #"prices["a.b"]=7"#,
        ]
        let unmet = [
            "step=new", "step=charg", "step!=charging", "name=ann lee", "zip=1234", "word=null", #"debt="-300""#,
            "big<18446744073709551615", "debt>-300", "isPaid=true", "total=19.9", "total<=-20", "placed<1970-01-02",
            "placed>1970-02-31", "note!=null", "note<1", "lines[0].item=pot", "lines.item!=pot", "lines.2.count>0",
            "fee>100", "fee=amount", "fee.amount>100", "step>a",
        ]
        for text in met { #expect(try matches(text) == true, "\(text)") }
        for text in unmet { #expect(try matches(text) == false, "\(text)") }
    }

    @Test("text that is no filter is refused")
    func refusals() throws {
        let long = "a=" + String(repeating: "b", count: 999)
        for text in ["", "step", "=a", "a..b=1", "a[=1", "a[0]b=1", "a!b", #"a="b"#, "a<null", long] {
            #expect(throws: ClusterError.self, "\(text)") { try StateCondition(text) }
        }
        let kind = KindName("k", isJob: false)
        let times = try ["90", "1.5h", "2d", "15 min"].map { try KeyFilter(kind: kind, idle: $0).idle }
        #expect(times == [90, 5400, 172_800, 900].map { Microseconds(count: $0 * 1_000_000) })
        for idle in ["", "-1h", "1w", "999999999999999d"] {
            #expect(throws: ClusterError.self) { try KeyFilter(kind: kind, idle: idle) }
        }
        #expect(throws: ClusterError.self) { try KeyFilter(kind: kind, conditions: .init(repeating: "a=1", count: 9)) }
    }

    @Test("a state without a time is idle since the upgrade, and of unknown age before that")
    func unknownAge() throws {
        let state = StoredState(version: 0, bytes: try encodeDurable(Sample()))
        let facts = ShardReader.Facts(now: 100_000_000, historyBeganAt: 40_000_000)
        let verdicts = try [("60s", "charging"), ("61s", "charging"), ("61s", "new")].map { idle, step in
            try KeyFilter(kind: KindName("k", isJob: false), conditions: ["step=" + step], idle: idle)
                .verdict(ClusterName("a"), state, facts)
        }
        #expect(verdicts == [.yes, .unknownAge, .no])
    }

    @Test("damaged conditions, cursors and states crash nothing")
    func garbage() throws {
        var random = TestRandom.seeded()
        let state = try encodeDurable(Sample())
        let samples = [
            #"prices["a\"b"]!="x""#, "lines[1].count>=-1.5e3", "placed<1970-01-02T01:00:00.123+01:00", "total=19.99",
            "255.3.1.key", "1.5d",
        ]
        func damaged(_ bytes: [UInt8]) -> [UInt8] {
            var bytes = bytes
            for _ in 0..<random.below(4) {
                let place = random.below(bytes.count)
                let noise = random.below(2) == 0 ? random.bytes(1) : [bytes[random.below(bytes.count)]]
                bytes.replaceSubrange(place..<place + random.below(2), with: noise)
            }
            return bytes
        }
        for _ in 0..<testSize(quick: 1000, full: 20_000) {
            let text = String(decoding: damaged(Array(samples[random.below(samples.count)].utf8)), as: UTF8.self)
            let bytes = damaged(state)
            _ = SearchCursor(text: text)
            _ = try? KeyFilter(kind: KindName("k", isJob: false), idle: text)
            _ = untypedJSON(bytes)
            _ = StoredCheckpoint([0xFF] + bytes).json
            guard var filter = try? KeyFilter(kind: KindName("k", isJob: false), conditions: [text]) else { continue }
            filter.count(by: filter.conditions[0].path)
            var check = FieldCheck(filter, at: SearchCursor())
            WireValue.read(bytes) { value -> Void in
                check.look(at: value)
                _ = filter.conditions[0].test(value)
            }
        }
    }

    @Test("the stored form shows each Decimal as its number")
    func decimals() throws {
        for text in ["0", "-0.005", "1200", "19.99", "12345678901234567890123456789012.345678"] {
            #expect(untypedJSON(try encodeDurable([Decimal(string: text)])) == "[\(text)]")
        }
    }
}
