import ConclaveHTTP
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveInspector

#if os(Linux)
    private let traps = Atomic(0)
    private let long = Duration.seconds(120)

    private struct Fragile: DurableBehavior {
        static let kind = "fragile"
        enum Message: Codable {
            case set(Int, Reply<Done>)
            case order(Reply<Done>)
            case trap(Date)
        }
        /// Only the inspector encodes it as JSON.
        struct Number: Codable {
            var value = 0

            func encode(to encoder: any Encoder) throws {
                if value > 0, "\(type(of: encoder))".contains("JSON") {
                    traps.add(1, ordering: .relaxed)
                    fatalError("the test's encoder traps")
                }
                var container = encoder.container(keyedBy: CodingKeys.self)
                try container.encode(value, forKey: .value)
            }
        }

        var number = Number()

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
            switch message {
            case .set(let value, let reply):
                number.value = value
                reply()
            case .order(let reply):
                try turn.send(.trap(Date(timeIntervalSinceReferenceDate: 1)), to: Self.self, key: turn.key)
                reply()
            case .trap: fatalError("the test's handler traps")
            }
        }
    }

    private func start(_ isolation: TrapIsolation) async throws -> (ActorCluster, InspectedProgram) {
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        options.lease = .seconds(20)
        let system = ActorSystem("traps", workers: 2, trapIsolation: isolation)
        let cluster = try await ActorCluster(options, in: system)
        let program = try system.spawnSupervisor("inspector") {
            try InspectedProgram(cluster: cluster, allowsChanges: false, under: $0)
        }
        return (cluster, program.children)
    }

    private func show(_ key: Int, _ program: InspectedProgram) async throws -> KeyReport {
        let response = await program.response(
            to: .key("\(key)", kind: KindName("fragile", isJob: false), after: nil, limit: 9)
        )
        return try JSONDecoder().decode(KeyReport.self, from: Data((response.body ?? "").utf8))
    }

    @Suite("The inspector and traps", .admitted(.realTime))
    struct TrapInspectionTests {
        @Test("a value that traps is shown as stored, and traps once and within a limit")
        func values() async {
            await #expect(processExitsWith: .success) {
                let (cluster, program) = try await start(.off)
                let actors = try cluster.host(Fragile.self)
                let last = ReadableJSON.failureLimit + 2
                for key in -1...last { _ = try await actors.ask("\(key)", timeout: long) { .set(key, $0) } }
                let reports = [try await show(1, program), try await show(1, program), try await show(-1, program)]
                precondition(reports.map(\.isTyped) == [false, false, true] && traps.load(ordering: .relaxed) == 1)
                precondition(reports[0].stateJSON == #"{"number":{"value":1}}"#, "\(reports)")
                for key in 2...last { _ = try await show(key, program) }
                precondition(traps.load(ordering: .relaxed) == ReadableJSON.failureLimit)
            }
        }

        @Test("a trap in a repair refuses it, and an export falls back to the stored form")
        func repairs() async {
            await #expect(processExitsWith: .success) {
                let (cluster, _) = try await start(.off)
                _ = try await cluster.host(Fragile.self).ask("1", timeout: long) { .set(1, $0) }
                let repairs = cluster.durableRepairs
                let lines = ["", #"{"key":"2","state":{"number":{"value":2}}}"#]
                do {
                    try await repairs.importStates(lines, of: "fragile", requestID: "i", timeout: long)
                    preconditionFailure("the import was accepted")
                } catch {
                    precondition("\(error)".hasPrefix("line 2: the program's Codable code has trapped"), "\(error)")
                }
                try await repairs.exportStates(of: "fragile", timeout: long) { precondition($0.contains("stored")) }
                let old = try await repairs.state("1", of: "fragile", timeout: long)
                let json = old.json.replacing("1", with: "0")
                try await repairs.replaceState(
                    "1",
                    of: "fragile",
                    with: json,
                    revision: old.revision,
                    requestID: "r",
                    timeout: long
                )
                precondition(traps.load(ordering: .relaxed) == 3)
            }
        }

        @Test("a message that was set aside after a trap is not decoded")
        func setAside() async {
            await #expect(processExitsWith: .success) {
                let (cluster, program) = try await start(.upTo(2))
                _ = try await cluster.host(Fragile.self).ask("1", timeout: long) { .order($0) }
                // Each query takes a round of Raft.
                while try await cluster.durableActors.setAsideMessages(timeout: long).isEmpty {}
                let report = try await show(1, program)
                precondition(report.inbox.rows.first?.messageJSON == #"{"trap":{"_0":1.0}}"#, "\(report)")
            }
        }
    }
#endif
