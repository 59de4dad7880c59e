import Conclave
import ConclaveRaft
import ConclaveTestSupport
import Synchronization
import Testing

private struct Catalog<Shelf: Codable & Sendable>: CodableStateMachine {
    enum Command: Codable {
        enum AddCodingKeys: String, CodingKey { case name = "host" }
        case clear, add(name: String, rack: Int? = nil)
    }

    static var unstoredProperties: Set<String> { ["lookups"] }
    enum CodingKeys: String, CodingKey { case names = "hosts", shelves }
    var names: [String] = [], shelves: [Int: Shelf] = [:], lookups = 0

    func apply(_ command: Command) -> Int { 0 }
    func answer(_ query: Int) -> Int { 0 }
}

/// Writes `weight`, and forgets to read it.
private struct Shelf: Codable {
    var label = "", weight = 0

    init() {}
    init(from decoder: any Decoder) throws {
        label = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .label)
    }
}

@Suite("Properties that a machine's JSON loses", .admitted(.realTime)) struct LostPropertyTests {
    private func failure(ofSnapshot catalog: some StateMachine) -> String? {
        do { try catalog.writeSnapshot { _ in } } catch { return "\(error)" }
        return nil
    }

    @Test("a snapshot fails if init(from:) does not read a property that is not listed", .proves("types-20"))
    func snapshot() {
        #expect(failure(ofSnapshot: Catalog(names: ["a"], shelves: [1: "b"], lookups: 3)) == nil)
        #expect(failure(ofSnapshot: Catalog(shelves: [1: Shelf()]))?.contains("value of Shelf.weight.") == true)
    }

    @Test("a command with a property that has no key is not encoded", .proves("types-20"))
    func command() throws {
        #expect(try Catalog<Int>.canApply(Catalog<Int>.encode(command: .clear)[...]))
        let error = #expect(throws: (any Error).self) { try Catalog<Int>.encode(command: .add(name: "a")) }
        #expect(error.map { "\($0)" }?.contains("Command.rack") == true)
    }

    @Test("a node logs at its start that its snapshots will fail", .proves("types-20"))
    func start() async throws {
        let system = ActorSystem("lost", failureOutput: .none)
        let lines = Mutex<[String]>([])
        system.onLog(from: .error) { line in lines.withLock { $0.append(line.text) } }
        var options = RaftNodeOptions(cluster: "lost", id: NodeID(1), members: [NodeID(1)])
        options.isNewCluster = true
        let machine = Catalog(shelves: [1: Shelf()])
        _ = try RaftNode(options, machine: machine, storage: .memory(), transport: .inMemory(RaftNetwork()), in: system)
        await system.shutdown()
        #expect(lines.withLock { $0.count { $0.contains("Shelf.weight") } } == 1)
    }
}
