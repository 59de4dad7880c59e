import Conclave
import ConclaveTestSupport
import RaftCore
import SocketTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

/// Grants a session at once, and keeps the attempts.
private final class RecordingServer: ClientServer {
    let batches = Mutex<[[ClientAttempt]]>([])

    var sizes: [Int] { batches.withLock { $0.map(\.count) } }

    func submit(_ attempts: [ClientAttempt]) { batches.withLock { $0.append(attempts) } }
    func registerSession(_ completion: SessionCompletion) { completion.succeed(SessionID(rawValue: 7)) }
    func endSession(_ session: SessionID, _ completion: SessionCompletion) {}
    func administrate(_ command: AdminCommand, _ completion: AdminCompletion) {}

    func answer(batch: Int, _ place: Int, with value: Int) {
        let completion: Completion =
            switch batches.withLock({ $0[batch][place] }) {
            case .command(_, _, _, let completion), .query(let completion): completion
            }
        (completion as? EntryCompletion<Int>)?.succeed(value)
    }
}

/// A client of two servers. The test controls its thread and its clock.
private final class SteppedClient {
    private final class Outcomes: Sendable { let texts = Mutex<[String]>([]) }

    let servers = [RecordingServer(), RecordingServer()]
    let requester: ClientRequester
    private let steps = TestSteps()
    private let clock = TestClock()
    private let ended = Outcomes()
    let system: ActorSystem

    init() throws {
        system = ActorSystem("client", scheduler: steps, time: clock)
        requester = try ClientRequester(servers, in: system)
    }

    var outcomes: [String] { ended.texts.withLock { $0 } }

    @discardableResult
    func submit(_ name: String, _ operation: ClientRequests.Operation = .command([1]), milliseconds: Int = 5000)
        -> Task<Void, Never>
    {
        Task(executorPreference: system.taskExecutor) { [requester, ended] in
            var text: String
            do {
                let response = try await requester.request { id, completion in
                    let timeout = Duration.milliseconds(milliseconds)
                    let call = ClientCall(id: id, operation: operation, timeout: timeout, completion: completion) {
                        attempt,
                        client in
                        EntryCompletion<Int> { client.send(.answered(attempt, $0.map { $0 })) }
                    }
                    return .call(call)
                }
                text = "\(response)"
            } catch { text = "\(type(of: error))" }
            ended.texts.withLock { $0.append("\(name): \(text)") }
        }
    }

    func advance(milliseconds: Int = 0) {
        clock.advance(by: .milliseconds(milliseconds))
        steps.settle()
    }
}

private struct Depths: StateMachine {
    static let responses: [Int??] = [.none, .some(.none), .some(.some(1))]

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Int?? { answer(command.count) }
    func answer(_ depth: Int) -> Int?? { Self.responses[depth] }
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) {}
    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) {}
    static func encode(_ response: Int??) -> [UInt8] { [UInt8(responses.firstIndex(of: response) ?? 0)] }
    static func decode(response: [UInt8]) -> Int?? { responses[Int(response[0])] }
}

@Suite(.admitted(.realTime), .timeLimit(.minutes(1))) struct ClientActorTests {
    @Test("the commands and queries of one batch reach the server in one message")
    func oneMessage() throws {
        let client = try SteppedClient()
        client.submit("first")
        client.advance()
        for number in 0..<10 { client.submit("\(number)", number % 2 == 0 ? .query : .command([1])) }
        client.advance()
        try #require(client.servers[0].sizes == [1, 10])
        client.servers[0].answer(batch: 1, 7, with: 70)
        client.servers[0].answer(batch: 1, 2, with: 20)
        client.advance()
        #expect(client.outcomes == ["7: 70", "2: 20"])
    }

    @Test("a stop sends no request that still waits, so that one fails with NotDone")
    func stopBeforeMail() throws {
        let client = try SteppedClient()
        client.submit("first")
        client.advance()
        client.submit("second")
        Task(executorPreference: client.system.taskExecutor) { [actor = client.requester.actor] in actor.stop() }
        client.advance()
        #expect(client.servers[0].sizes == [1])
        #expect(client.outcomes.sorted() == ["first: OutcomeUnknown", "second: NotDone"])
    }

    @Test("each request of a batch ends at its own deadline, whatever the others do")
    func deadlines() throws {
        let client = try SteppedClient()
        for (name, time) in [("a", 300), ("b", 300), ("c", 500)] { client.submit(name, milliseconds: time) }
        client.advance()
        client.servers[0].answer(batch: 0, 0, with: 1)
        client.advance(milliseconds: 299)
        #expect(client.outcomes == ["a: 1"])
        client.advance(milliseconds: 1)
        #expect(client.outcomes == ["a: 1", "b: OutcomeUnknown"])
        client.advance(milliseconds: 199)
        #expect(client.outcomes.count == 2)
        client.advance(milliseconds: 1)
        #expect(client.outcomes.last == "c: OutcomeUnknown")
    }

    @Test("after a silent second, only the unanswered requests go to the next server")
    func nextServer() throws {
        let client = try SteppedClient()
        for name in ["a", "b", "c"] { client.submit(name) }
        client.advance()
        client.servers[0].answer(batch: 0, 0, with: 1)
        client.advance(milliseconds: 1000)
        client.advance(milliseconds: 100)
        try #require(client.servers.map(\.sizes) == [[3], [2]])
        client.servers[1].answer(batch: 0, 0, with: 2)
        client.advance()
        #expect(client.outcomes == ["a: 1", "b: 2"])
    }

    @Test("a request that is cancelled in the batch of its arrival ends at once")
    func cancelledAtOnce() throws {
        let client = try SteppedClient()
        client.submit("a").cancel()
        client.advance()
        #expect(client.outcomes == ["a: NotDone"])
        #expect(client.servers[0].sizes == [])
    }

    @Test("a response that is an optional keeps its depth")
    func optionalResponses() async throws {
        let system = ActorSystem.pauseless("depths")
        var options = RaftNodeOptions(cluster: "depths", id: NodeID(1), members: [NodeID(1)])
        options.isNewCluster = true
        let node = try RaftNode(
            options,
            machine: Depths(),
            storage: .memory(),
            transport: .inMemory(RaftNetwork()),
            in: system
        )
        let client = try RaftClient([node], in: system)
        for (depth, response) in Depths.responses.enumerated() {
            #expect(try await client.query(depth, timeout: .seconds(20)) == response)
            #expect(try await client.submit(Array(repeating: 0, count: depth), timeout: .seconds(20)) == response)
        }
        await system.shutdown()
    }
}
