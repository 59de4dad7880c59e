import ConclaveSeededRandom
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveRaft

private struct Item: Codable, Hashable { var name: String }
private struct Empty: Codable, Equatable {}
private enum Colour: String, Codable, CodingKeyRepresentable { case red }

private struct Everything: Codable, Equatable {
    enum Choice: Codable, Equatable { case none, some(Item, count: Int?) }

    var items: Set = [Item(name: "a"), Item(name: "b")]
    var byName = ["k": Item(name: "c")]
    var byNumber = [1: [Item(name: "d"), nil]]
    var byItem = [Item(name: "e"): Colour.red]
    var byColour = [Colour.red: 1]
    var choices = [Choice.none, .some(Item(name: "f"), count: nil)]
    var empty = Empty()
    var range = 1..<3
    var date = Date(timeIntervalSince1970: 5)
    var data: Data? = Data([1, 2])
    var url = URL(string: "https://example.org/a")
    var price = Decimal(string: "1.25")
    var wide = Int128.max
    var time = Duration.seconds(3)
    var infinite = Double.infinity
}

/// Reads an earlier name of its property, and writes a key that it never reads.
private struct Renamed: Codable {
    enum Read: CodingKey { case new }
    enum Earlier: CodingKey { case old }
    enum Written: CodingKey { case new, twice }

    var new: Int

    init(from decoder: any Decoder) throws {
        new =
            try decoder.container(keyedBy: Read.self).decodeIfPresent(Int.self, forKey: .new)
            ?? decoder.container(keyedBy: Earlier.self).decode(Int.self, forKey: .old)
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Written.self)
        try container.encode(new, forKey: .new)
        try container.encode(2 * new, forKey: .twice)
    }
}

@Suite("Decoding JSON in full", .admitted(.computing)) struct WholeDecodingTests {
    @Test("a value decodes as it does with Foundation")
    func roundTrip() throws {
        #expect(try MachineJSON.decodeWhole(Everything.self, MachineJSON.encode(Everything())) == Everything())
    }

    @Test(
        "an unknown key or element is found at any depth",
        arguments: [
            [#""name":"a""#, #""name":"a","x":1"#, "items.[].x"],
            [#""name":"c""#, #""name":"c","x":1"#, "byName.k.x"],
            [#""name":"d""#, #""name":"d","x":1"#, "byNumber.1.[].x"],
            [#""name":"f""#, #""name":"f","x":1"#, "choices.[].some._0.x"],
            [#""none":{}"#, #""none":{"x":1}"#, "choices.[].none.x"],
            [#""empty":{}"#, #""empty":{"x":1}"#, "empty.x"],
            ["[1,3]", "[1,3,4]", "range.[]"],
        ]
    )
    func unknown(_ change: [String]) throws {
        let json = String(decoding: try MachineJSON.encode(Everything()), as: UTF8.self)
        let changed = Data(json.replacingOccurrences(of: change[0], with: change[1]).utf8)
        let error = #expect(throws: UnknownKeys.self) { try MachineJSON.decodeWhole(Everything.self, changed) }
        #expect(error?.paths == [change[2]])
    }

    @Test(
        "earlier names, computed keys and nulls are understood",
        arguments: [#"{"old":4}"#, #"{"new":4,"twice":8}"#, #"{"new":4,"x":null}"#]
    )
    func understood(_ json: String) throws {
        #expect(try MachineJSON.decodeWhole(Renamed.self, Data(json.utf8)).new == 4)
    }

    private struct Sum: CodableStateMachine {
        struct Command: Codable { var amount: Int }
        var total = 0

        mutating func apply(_ command: Command) -> Int {
            total += command.amount
            return total
        }
        func answer(_ query: Int) -> Int { total }
    }

    @Test("an unmarked snapshot and command open, although a property was removed")
    func removedProperty() throws {
        var sum = Sum()
        try sum.restoreSnapshot { try Array(#"{"note":"x","total":3}"#.utf8).withUnsafeBytes($0) }
        let command = Array(#"{"amount":4,"note":"x"}"#.utf8)[...]
        #expect(Sum.canApply(command))
        #expect(try sum.apply(command, wantsResponse: true) == 7)
        #expect(!Sum.canApply(command + [10]))
        #expect(try Sum.encode(command: Sum.Command(amount: 4)) == Array("{\"amount\":4}\n".utf8))
    }

    @Test("damaged JSON is refused, or decodes as it does with Foundation")
    func garbage() throws {
        var random = SplitMix64(seed: 24)
        let json = try MachineJSON.encode(Everything())
        for _ in 0..<300 {
            var damaged = json
            damaged[Int.random(in: 0..<json.count, using: &random)] = UInt8.random(in: 32...126, using: &random)
            guard let value = try? MachineJSON.decodeWhole(Everything.self, damaged) else { continue }
            #expect(try MachineJSON.decode(Everything.self, damaged) == value)
        }
    }
}
