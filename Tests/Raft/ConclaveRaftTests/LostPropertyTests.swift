import ConclaveRaft
import ConclaveTestSupport
import Testing

private struct Catalog: CodableStateMachine {
    struct Command: Codable {
        enum CodingKeys: String, CodingKey { case name = "host" }
        var name = "", rack: Int?
    }

    /// Writes `weight`, and forgets to read it.
    struct Shelf: Codable {
        var label = "", weight = 0

        init() {}
        init(from decoder: any Decoder) throws {
            label = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .label)
        }
    }

    static let unstoredProperties: Set<String> = ["lookups"]
    enum CodingKeys: String, CodingKey { case names = "hosts", shelves }
    let limit = 10
    var names: [String] = [], shelves = [1: Shelf()], racks: [String: Int] = [:], lookups = 0

    func apply(_ command: Command) -> Int { 0 }
    func answer(_ query: Int) -> Int { 0 }
}

@Suite("Properties that a machine's JSON loses", .admitted(.computing)) struct LostPropertyTests {
    private func failure(ofSnapshot catalog: Catalog) -> String? {
        do { try catalog.writeSnapshot { _ in } } catch { return "\(error)" }
        return nil
    }

    @Test("a snapshot fails if it lacks the value of a property that is not listed", .proves("types-20"))
    func snapshot() {
        #expect(failure(ofSnapshot: Catalog(names: ["a"], lookups: 3)) == nil)
        #expect(failure(ofSnapshot: Catalog(racks: ["a": 1]))?.contains("value of Catalog.racks.") == true)
    }

    @Test("a snapshot fails if init(from:) would not read a value", .proves("types-20"))
    func unreadKey() {
        var catalog = Catalog()
        catalog.shelves[1]?.weight = 5
        #expect(failure(ofSnapshot: catalog)?.contains("value of Shelf.weight.") == true)
    }

    @Test("a command that would lose a property is not encoded", .proves("types-20"))
    func command() throws {
        #expect(try Catalog.canApply(Catalog.encode(command: .init(name: "a"))[...]))
        let error = #expect(throws: (any Error).self) { try Catalog.encode(command: .init(name: "a", rack: 1)) }
        #expect(error.map { "\($0)" }?.contains("Command.rack") == true)
    }
}
