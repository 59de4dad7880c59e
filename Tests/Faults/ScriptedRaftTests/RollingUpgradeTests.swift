import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft
@testable import ConclaveSimulation

private struct OldShop: CodableStateMachine {
    enum Command: Codable { case add(amount: Int) }
    var total = 0

    mutating func apply(_ command: Command) -> Int {
        if case .add(let amount) = command { total += amount }
        return total
    }

    func answer(_ query: Int) -> Int { total }
}

private protocol Statement { static var version: Int { get } }
private enum Stated: Statement { static let version = 1 }
private enum Unstated: Statement { static let version = 0 }

private struct NewShop<Version: Statement>: CodableStateMachine {
    enum Command: Codable { case add(amount: Int, bonus: Int?), double }
    var total = 0
    var lastBonus: Int?

    static var machineVersion: Int { Version.version }

    static func requiredVersion(of command: Command) -> Int { if case .add(_, nil) = command { 0 } else { 1 } }

    mutating func apply(_ command: Command) -> Int {
        switch command {
        case .add(let amount, let bonus):
            total = total + amount + (bonus ?? 0)
            lastBonus = bonus ?? lastBonus
        case .double: total *= 2
        }
        return total
    }

    func answer(_ query: Int) -> Int { total }
}

/// Each command is the version that it needs.
private struct BuiltInShop: CodableStateMachine, BaselineVersioned {
    static let machineVersion = 2
    static let baselineVersion = 1

    static func requiredVersion(of command: Int) -> Int { command }

    func apply(_ command: Int) -> Int { command }

    func answer(_ query: Int) -> Int { 0 }
}

private let add = #"{"add":{"amount":5}}"#
private let bonus = #"{"add":{"amount":5,"bonus":100}}"#
private let double = #"{"double":{}}"#

private func gap(_ member: UInt64, needed: UInt32 = 1, found: UInt32?) -> CountingCluster.Answer {
    .failure(.notAdmitted(VersionGap(member: NodeID(member), needed: needed, found: found)))
}

@Suite("Rolling upgrades of a state machine", .admitted(.computing)) struct RollingUpgradeTests {
    private let cluster: CountingCluster
    private let log = ServerLog()

    init() throws { cluster = try .scriptedAndDown(log: log) }

    private func logHas(_ text: String) -> Bool { log.lines.contains { $0.contains(text) } }

    @Test("a new command is admitted only after the last member's upgrade", arguments: [bonus, double])
    func gate(_ command: String) throws {
        try cluster.start(.n1, .n2, as: NewShop<Stated>())
        try cluster.start(.n3, as: OldShop())
        for leader in cluster.nodes {
            try cluster.lead(leader)
            #expect(try cluster.submit(command, to: .n1) == gap(3, found: 0))
            #expect(try cluster.submit(command, to: .n2) == gap(3, found: 0))
            #expect(try cluster.submit(add, to: .n1) == .success(5 * Int(leader.rawValue)))
        }
        try cluster.start(.n3, as: NewShop<Stated>())
        try cluster.lead(.n1)
        #expect(try cluster.submit(command, to: .n2) == .success(command == bonus ? 120 : 30))
        #expect(log.lines.isEmpty)
    }

    @Test("a member that is down or was downgraded blocks the first use of a version")
    func downgraded() throws {
        try cluster.start(.n1, .n2, .n3, as: NewShop<Stated>())
        try cluster.lead(.n1)
        try cluster.stop(.n3)
        #expect(try cluster.submit(bonus, to: .n1) == gap(3, found: nil))
        try cluster.start(.n3, as: OldShop())
        try cluster.pass(.milliseconds(200))
        #expect(try cluster.submit(bonus, to: .n1) == gap(3, found: 0))
        try cluster.administrate(.remove(NodeID(3)), on: .n1)
        #expect(try cluster.submit(bonus, to: .n1) == .success(105))
    }

    @Test("a member that is down blocks only versions above the baseline")
    func baseline() throws {
        try cluster.start(.n1, .n2, .n3, as: BuiltInShop())
        try cluster.lead(.n1)
        try cluster.stop(.n3)
        #expect(try cluster.submit("1", to: .n2) == .success(1))
        #expect(try cluster.submit("2", to: .n2) == gap(3, needed: 2, found: nil))
        try cluster.start(.n3, as: BuiltInShop())
        try cluster.pass(.milliseconds(200))
        #expect(try cluster.submit("2", to: .n2) == .success(2))
    }

    @Test("a learner counts as a member")
    func learner() throws {
        try cluster.start(.n1, .n2, .n3, as: NewShop<Stated>())
        try cluster.start(.n4, as: OldShop())
        try cluster.lead(.n1)
        try cluster.administrate(.add(MemberRecord(NodeID(4))), on: .n1)
        #expect(try cluster.submit(bonus, to: .n2) == gap(4, found: 0))
    }

    @Test("a version in use stays admitted after restarts with a member down", arguments: [false, true])
    func inUse(hasSnapshots: Bool) throws {
        try cluster.start(.n1, .n2, .n3, as: NewShop<Stated>())
        try cluster.lead(.n1)
        #expect(try cluster.submit(bonus, to: .n1) == .success(105))
        try cluster.pass(.milliseconds(200))
        if hasSnapshots { for id in [NodeID.n1, .n2] { try cluster.takeSnapshot(on: id) } }
        try cluster.stop(.n3)
        try cluster.start(.n1, .n2, as: NewShop<Stated>())
        try cluster.lead(.n2)
        #expect(try cluster.submit(double, to: .n1) == .success(210))
    }

    @Test("an older build stops at a newer log or snapshot, and keeps the data", arguments: [false, true])
    func newerData(hasSnapshot: Bool) throws {
        cluster.simulation.allowFailures { path, error in path == "/node" && "\(error)".contains("needs version 1") }
        try cluster.start(.n1, .n2, .n3, as: NewShop<Stated>())
        try cluster.lead(.n3)
        #expect(try cluster.submit(add, to: .n3) == .success(5))
        #expect(try cluster.submit(double, to: .n3) == .success(10))
        if hasSnapshot {
            try cluster.takeSnapshot(on: .n3)
            #expect(throws: NewerData(needed: 1, own: 0)) { try cluster.start(.n3, as: OldShop()) }
        } else {
            try cluster.lead(.n1)
            try cluster.start(.n3, as: OldShop())
            try cluster.pass(.milliseconds(400))
            #expect(logHas("needs version 1"))
        }
        try cluster.start(.n3, as: NewShop<Stated>())
        try cluster.lead(.n3)
        #expect(try cluster.awaitRead(on: .n3) == .success(10))
    }

    @Test("without versions, an older majority discards a command that it cannot read", arguments: [bonus, double])
    func olderMajority(_ command: String) throws {
        try cluster.start(.n1, as: NewShop<Unstated>())
        try cluster.start(.n2, .n3, as: OldShop())
        try cluster.lead(.n1)
        let answer = try cluster.submit(command, to: .n1)
        let leader = try #require(cluster.status(.n1).leader)
        #expect(answer == gap(leader.rawValue, needed: 0, found: 0))
        #expect(logHas("cannot read in full"))
        for id in cluster.nodes { #expect(try cluster.submit(add, to: id) == .success(5 * Int(id.rawValue))) }
    }

    @Test("without versions, an older minority applies nothing until its upgrade", arguments: [false, true])
    func olderMinority(getsSnapshot: Bool) throws {
        let cause = getsSnapshot ? "lastBonus" : "cannot read in full"
        cluster.simulation.allowFailures { path, error in path == "/node" && "\(error)".contains(cause) }
        try cluster.start(.n1, .n2, as: NewShop<Unstated>())
        try cluster.start(.n3, as: OldShop())
        try cluster.lead(.n1)
        if getsSnapshot { try cluster.stop(.n3) }
        #expect(try cluster.submit(bonus, to: .n1) == .success(105))
        if getsSnapshot {
            try cluster.takeSnapshot(on: .n1)
            try cluster.start(.n3, as: OldShop())
        }
        try cluster.pass(.seconds(2))
        #expect(logHas(cause))
        #expect(try cluster.awaitRead(on: .n3) == .failure(.noLeader))
        #expect(cluster.status(.n1).role == .leader)
        try cluster.start(.n3, as: NewShop<Unstated>())
        try cluster.pass(.seconds(2))
        #expect(try cluster.awaitRead(on: .n3) == .success(105))
    }

    @Test("a client retries while a member's version is unknown, and then names the member")
    func client() {
        var requests = ClientRequests(nodeCount: 1, window: 1)
        let unknown = VersionGap(member: NodeID(3), needed: 1, found: nil)
        _ = requests.advance(submitted: [(1, .command([1]))])
        _ = requests.registered(.success(SessionID(rawValue: 1)))
        #expect(requests.failed(.init(request: 1, number: 1), .notAdmitted(unknown)) == [.pause(milliseconds: 20)])
        #expect(requests.giveUp(1) == [.fail(1, .notAdmitted(unknown))])
        let older = VersionGap(member: NodeID(3), needed: 2, found: 1)
        _ = requests.advance(submitted: [(2, .command([1]))])
        _ = requests.pauseOver()
        #expect(requests.failed(.init(request: 2, number: 1), .notAdmitted(older)) == [.fail(2, .notAdmitted(older))])
        #expect(NotDone(older).description.contains("needs version 2 of the state machine, and n3 runs version 1"))
    }

    @Test("an entry states a version only if its command needs one")
    func header() throws {
        let id = ProposalID(process: 1, sequence: 2)
        let numbers: [UInt8] = [1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0]
        #expect(ProposalHeader(id: id, purpose: .command).payload([9]) == [0] + numbers + [9])
        let header = ProposalHeader(id: id, purpose: .command, version: 7)
        var payload = header.payload([9, 9, 9, 9])
        ProposalHeader.stamp(&payload, 5)
        #expect(payload == [0x80] + numbers + [7, 0, 0, 0, 9, 9, 9, 9])
        #expect(try ProposalHeader.decode(payload) == (header, 21))
        for count in 0..<21 {
            #expect(throws: WireError.truncated) { try ProposalHeader.decode(Array(payload[..<count])) }
        }
    }
}
