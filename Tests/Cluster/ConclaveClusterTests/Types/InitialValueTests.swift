import ConclaveCoding
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster

private struct Choose: Codable { let wantsAds: Bool, reply: Reply<Bool> }

private protocol Consent: DurableBehavior, Sendable where Message == Choose {
    var wantsAds: Bool { get set }
}

extension Consent {
    static var kind: String { "consent" }

    mutating func receive(_ message: consuming Choose, _ turn: inout Turn<Self>) {
        message.reply(exchange(&wantsAds, with: message.wantsAds))
    }
}

private struct OptIn: Consent { var wantsAds = false }
private struct OptOut: Consent { var wantsAds = true }
private struct Mailing: Consent { var wantsAds = false, wantsMail = false }
private struct EagerMailing: Consent { var wantsAds = false, wantsMail = true }
private struct Stamped: Consent { var wantsAds = false, id = UUID(), since = Date(), side = Bool.random() }

private struct LenientMailing: Consent {
    enum CodingKeys: CodingKey { case wantsAds, wantsMail }
    var wantsAds = false, wantsMail = true

    init() {}
    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        wantsAds = try fields.decode(Bool.self, forKey: .wantsAds)
        wantsMail = try fields.decodeIfPresent(Bool.self, forKey: .wantsMail) ?? true
    }
}

private struct RaisedOptOut: Consent {
    static let version = 1
    var wantsAds = true
}

@Suite(.admitted(.computing)) struct InitialValueTests {
    private struct Box<Value: Encodable>: Encodable { let value: Value }

    private func changed(_ old: @autoclosure () -> some Encodable, _ new: @autoclosure () -> some Encodable) -> [String]
    {
        let record = InitialValue { Box(value: old()) }.marks(missingFrom: [])
        var initial = InitialValue { Box(value: new()) }
        return initial.changedFields(since: record, of: { Box(value: new()) }, wait: { _ in })
    }

    @Test("another value of a field is a changed default", .proves("migration-4"))
    func changes() {
        enum Plan: Codable { case free, paid(seats: Int) }
        #expect(changed(1, 2) == ["value"])
        #expect(changed(nil as String?, "a") == ["value"])
        #expect(changed(nil as OrderForms.Line?, OrderForms.Line()) == ["value"])
        #expect(changed(Plan.free, Plan.paid(seats: 1)) == ["value"])
        #expect(changed(Plan.paid(seats: 1), Plan.paid(seats: 2)) == ["value.paid.seats"])
        #expect(changed([Int](), [0]) == ["value"])
        #expect(changed(Set([1, 2]), Set([1, 3])) == ["value"])
        #expect(changed([String: Int](), ["a": 1]) == ["value"])
        #expect(changed(["a": 1, "b": 2], ["a": 2, "b": 1]) == ["value"])
        #expect(changed([true: 1, false: 2], [true: 2, false: 1]) == ["value"])
        #expect(changed([OrderForms.Line()], [OrderForms.Line(count: 2)]) == ["value.count"])
        #expect(changed(Date.distantPast, Date.distantFuture) == ["value"])
    }

    @Test("varying values, order, and added or removed fields are no changed defaults", .proves("migration-4"))
    func noChanges() {
        struct Seen: Encodable { var id = UUID(), at = Date(), count = 0 }
        #expect(changed(Seen(), Seen()) == [])
        #expect(changed([Seen()], [Seen(count: 1)]) == ["value.count"])
        for _ in 0..<20 { #expect(changed(Bool.random(), Bool.random()) == []) }
        #expect(changed(Set(0..<50), Set((0..<50).reversed())) == [])
        #expect(changed(Array(0..<50), Set(0..<50)) == [])
        #expect(changed(7, 7.0) == [])
        #expect(changed([OrderForms.Line()], [OrderForms.TaggedLine()]) == [])
        #expect(changed(["a": OrderForms.Line()], ["a": OrderForms.BareLine()]) == [])
    }

    @Test("a coarse reading of the clock is no changed default", .proves("migration-4"))
    func clockReadings() {
        let now = Date()
        let earlier = now.addingTimeInterval(-3600)
        #expect(changed(earlier, now) == [])
        #expect(changed(Int(earlier.timeIntervalSince1970), Int(now.timeIntervalSince1970)) == [])
        #expect(changed(Int(earlier.timeIntervalSince1970 * 1000), Int(now.timeIntervalSince1970 * 1000)) == [])
        #expect(changed(earlier.ISO8601Format(), now.ISO8601Format()) == [])
        #expect(changed("2001-01-01", "2001-01-02") == ["value"])
    }

    @Test("a default that counts whole seconds is no changed default", .proves("migration-4"))
    func wholeSeconds() {
        var seconds = 0
        let record = InitialValue { Box(value: seconds) }.marks(missingFrom: [])
        seconds = 60
        var initial = InitialValue { Box(value: seconds) }
        // After a stall of a second, it need not wait.
        let began = Date()
        func make() -> Box<Int> {
            Box(value: seconds + (Date().timeIntervalSince(began) >= 0.9 ? 1 : 0))
        }
        #expect(initial.changedFields(since: record, of: make, wait: { _ in seconds += 1 }) == [])
    }

    @Test("the marks of a default do not change")
    func storedMarks() {
        let marks = InitialValue { Box(value: ["a": [1]]) }.marks(missingFrom: [])
        #expect(marks.reduce(0, &+) == 2_420_927_345_629_556_309)
    }

    @Test("a build with another init() runs only keys that need none of it", .proves("migration-4"), arguments: [1, 3])
    func deployments(servers count: Int) throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: count) { _ in }
        let errors = SharedValue<[String]>([])
        func deploy(_ type: (some Consent).Type) throws -> ActorCluster {
            for server in servers.servers { servers.kill(server) }
            for server in servers.servers { try servers.restart(server) }
            let cluster = try #require(servers.cluster(on: NodeID(1)))
            cluster.system.onLog { if $0.level == .error { errors.value += [$0.text] } }
            for server in servers.servers { try servers.cluster(on: server)?.host(type) }
            try simulation.advance(by: .seconds(5))
            return cluster
        }
        func choose<Build: Consent>(_ wantsAds: Bool, _ key: String, _ type: Build.Type, _ cluster: ActorCluster) throws
            -> Bool
        {
            let members = try cluster.host(type)
            return try simulation.run { try await members.ask(key) { Choose(wantsAds: wantsAds, reply: $0) } }
        }
        func require(_ type: (some Consent).Type, _ cluster: ActorCluster) -> ClusterError.Reason? {
            clusterFailure { try simulation.run { try await cluster.requireCompatibleTypes([type]) } }
        }
        let first = try deploy(OptIn.self)
        _ = try choose(false, "ann", OptIn.self, first)
        _ = try choose(true, "bob", OptIn.self, first)
        // The refused build must not record its own value.
        for _ in 1...2 {
            let cluster = try deploy(OptOut.self)
            #expect(errors.value.last?.contains("'wantsAds'") == true)
            #expect(require(OptOut.self, cluster) == .incompatible)
            #expect(clusterFailure { try choose(false, "ann", OptOut.self, cluster) } == .incompatible)
            let read = clusterFailure { try simulation.run { try await cluster.state(of: OptOut.self, key: "ann") } }
            #expect(read == .incompatible)
            #expect(try choose(true, "bob", OptOut.self, cluster))
        }
        for _ in 1...2 { #expect(try !choose(false, "eve", Stamped.self, deploy(Stamped.self))) }
        #expect(try choose(true, "bob", Mailing.self, deploy(Mailing.self)))
        // Bob's state lacks the added field.
        let eager = try deploy(EagerMailing.self)
        #expect(clusterFailure { try choose(true, "bob", EagerMailing.self, eager) } == .incompatible)
        let lenient = try deploy(LenientMailing.self)
        #expect(clusterFailure { try choose(true, "bob", LenientMailing.self, lenient) } == .incompatible)
        #expect(try choose(false, "ann", RaisedOptOut.self, deploy(RaisedOptOut.self)))
    }
}
