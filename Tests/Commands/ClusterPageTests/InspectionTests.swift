import Conclave
import ConclaveHTTP
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft
@testable import ConclaveStoreNode

@Suite("What the page asks of the servers", .admitted(.realTime))
struct InspectionTests {
    @Test("the runs of a log are the starts of its latest 16 terms")
    func runs() {
        var random = TestRandom.seeded()
        for _ in 0..<200 {
            var terms: [UInt64] = [0]
            for _ in 0..<random.below(80) { terms.append(max(1, terms[terms.count - 1] + UInt64(random.below(3) / 2))) }
            let start = random.below(terms.count)
            let starts: [Int] = terms.indices.dropFirst(max(start, 1)).filter {
                $0 == start || terms[$0] != terms[$0 - 1]
            }
            let expected = starts.suffix(16).map { ConsensusInspection.TermRun(first: UInt64($0), term: terms[$0]) }
            let found = ConsensusInspection.runs(from: .zero + start, to: LogIndex(UInt64(terms.count - 1))) {
                Term(terms[Int($0.rawValue)])
            }
            #expect(found == expected)
        }
    }

    private struct Viewer: Behavior {
        mutating func receive(
            _ message: consuming HTTPConnection.Message,
            _ context: borrowing Context<HTTPConnection.Message>
        ) {
            if case .frame(let bytes) = message, bytes.starts(with: "data:".utf8) { context.stop() }
        }
    }

    @Test("traces and steady writes end when the last viewer leaves", .timeLimit(.minutes(2)))
    func lastViewer() async throws {
        let system = ActorSystem("page")
        let (requests, source) = AsyncStream.makeStream(of: PageServer.Request.self)
        let hub = try system.spawn("hub") { PageHub { request, _ in source.yield(request) } }
        hub.send(.change(.steadyWrites(true)))
        hub.send(.view(try system.spawn("viewer") { Viewer() }, mayInjectFaults: true))
        // A request has a closure, so only its text can be compared.
        var seen: [String] = []
        for await request in requests {
            if "\(request)" != seen.last { seen.append("\(request)") }
            if seen.count == 3 { break }
        }
        await system.shutdown()
        let expected: [PageServer.Request] = [
            .reports(isTracing: true), .reports(isTracing: false),
            .faults(FaultRequest(faults: [.steadyWrites(false)])) { _ in },
        ]
        #expect(seen == expected.map { "\($0)" })
    }
}
