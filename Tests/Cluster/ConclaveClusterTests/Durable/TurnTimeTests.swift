import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct Alarm: DurableBehavior {
    static let kind = "alarm"

    enum Message: Codable {
        case now(Reply<Date>)
        case set(Date, Reply<Done>)
        case ring
        case rings(Reply<[Date]>)
        case say(String, fails: Bool, Reply<Done>)
    }

    var rings: [Date] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .now(let reply): reply(turn.now)
        case .set(let date, let reply):
            try turn.startTimer("alarm", at: date, send: .ring)
            reply()
        case .ring: rings.append(turn.now)
        case .rings(let reply): reply(rings)
        case .say(let text, let fails, let reply):
            try turn.log(text, level: .warning)
            if fails { throw Journal.Refusal() }
            rings.append(turn.now)
            reply()
        }
    }
}

@Suite(.admitted(.computing)) struct TurnTimeTests {
    private let world: DurableWorld
    private let alarms: ActorRef<KeyedMessage<String, Alarm.Message>>
    private let start = Date(timeIntervalSince1970: 30 * 86_400 + 1)

    /// Only server 1 hosts the alarms.
    init() throws {
        world = try DurableWorld()
        alarms = try world.cluster(NodeID(1)).host(Alarm.self)
        try world.simulation.advance(by: .seconds(1))
    }

    private var trueTime: Date { start + world.simulation.time / .seconds(1) }

    private func rings() throws -> [Date] { try world.simulation.run { try await alarms.ask("a") { .rings($0) } } }

    @Test("a turn's time is virtual, and ignores its own server's wrong clock", .proves("durable-9"))
    func now() throws {
        world.servers.setClockShift(of: NodeID(1), seconds: 3600)
        try world.simulation.advance(by: .seconds(10))
        let now = try world.simulation.run { try await alarms.ask("a") { .now($0) } }
        #expect(abs(now.timeIntervalSince(trueTime)) < 0.5)
    }

    @Test("a timer for a date fires at that date, however long its commit took", .proves("durable-9"))
    func timerAtDate() throws {
        let date = trueTime + 3.000_000_3
        // The turn runs now. Its commit waits for a lane, because each has an earlier commit.
        for server in world.running { world.servers.machine(of: server).hangDisk(for: .milliseconds(400)) }
        for lane in 0..<DurableLimit.lanes {
            try world.simulation.run { alarms.send(.ring, to: "other \(lane)") }
            try world.simulation.advance(by: .milliseconds(10))
        }
        try world.simulation.run { _ = try await alarms.ask("a") { .set(date, $0) } }
        try world.simulation.advance(by: .seconds(5))
        let rings = try rings()
        #expect(rings.count == 1 && rings[0] >= date && rings[0] < date + 0.02, "\(rings.map(date.distance))")
    }

    @Test("a timer for a date follows a step of all clocks", .proves("durable-23"), arguments: [-20, 3600])
    func stepOfAllClocks(seconds: Int) throws {
        let date = trueTime + Double(seconds) + 25
        try world.simulation.run { _ = try await alarms.ask("a") { .set(date, $0) } }
        for server in world.running { world.servers.setClockShift(of: server, seconds: seconds) }
        try world.simulation.advance(by: .seconds(24))
        #expect(try rings().isEmpty)
        try world.simulation.advance(by: .seconds(2))
        let rings = try rings()
        #expect(rings.count == 1 && rings[0] >= date && rings[0] < date + 0.1, "\(rings.map(date.distance))")
    }

    @Test("a timer for a past date fires at once, and one beyond the limit is refused")
    func unusualDates() throws {
        for date in [Date.distantPast, .distantFuture] {
            try world.simulation.run { _ = try await alarms.ask("a") { .set(date, $0) } }
            try world.simulation.advance(by: .milliseconds(200))
            #expect(try rings().count == 1)
        }
        for seconds in [Double.nan, .infinity, 2e12] {
            let error = #expect(throws: ClusterError.self) {
                try world.simulation.run {
                    try await alarms.ask("a") { .set(Date(timeIntervalSince1970: seconds), $0) }
                }
            }
            #expect(error?.reason == .invalid)
        }
    }

    @Test("a date is rounded up to whole microseconds")
    func rounding() throws {
        for seconds in [0.000_000_1, 2_592_000.123_456_7, 1_800_000_000.000_000_3, 1_800_000_000.5, 1e12] {
            let date = Date(timeIntervalSince1970: seconds)
            let rounded = Date(microseconds: try #require(date.microseconds))
            #expect(rounded >= date && rounded < date + 0.001)
        }
    }

    @Test("a turn's log line is written once, after the commit, and escaped", .proves("durable-9"))
    func log() throws {
        var lines: [String] { world.ledger.now.lines.filter { $0.hasPrefix(#""alarm" "a": "#) } }
        _ = try? world.simulation.run { try await alarms.ask("a") { .say("never", fails: true, $0) } }
        for server in world.running { world.servers.machine(of: server).hangDisk(for: .milliseconds(400)) }
        _ = try? world.simulation.run {
            try await alarms.ask("a", requestID: "1", timeout: .milliseconds(200)) { .say("a\nb", fails: false, $0) }
        }
        #expect(lines.isEmpty)
        try world.simulation.run { _ = try await alarms.ask("a", requestID: "1") { .say("a\nb", fails: false, $0) } }
        #expect(lines == [#""alarm" "a": a\nb"#])
    }
}
