import ConclaveTestSupport
import Testing

@testable import ConclaveRaft

@Suite(.admitted(.computing)) struct ClientRequestsTests {
    private static let session = SessionID(rawValue: 7)

    /// A client with a session that has submitted `count` commands.
    private static func client(_ count: Int, nodes: Int = 3, window: UInt64 = 256) -> (
        ClientRequests, [ClientRequests.Step]
    ) {
        var client = ClientRequests(nodeCount: nodes, window: window)
        var steps: [ClientRequests.Step] = []
        for number in 0..<count { steps += client.submit(UInt64(number), .command([UInt8(number)])) }
        steps += client.registered(.success(session))
        return (client, steps)
    }

    private static func attempt(_ id: ClientRequests.ID, _ number: Int = 1) -> ClientRequests.Attempt {
        ClientRequests.Attempt(request: id, number: number)
    }

    private static func label(_ sequence: UInt64, first: UInt64 = 1, of session: SessionID = session) -> SessionCommand
    {
        SessionCommand(session: session, sequence: sequence, firstUnanswered: first)
    }

    @Test("commands wait for a session and keep their order; queries do not wait")
    func registers() {
        var client = ClientRequests(nodeCount: 1)
        #expect(client.submit(1, .command([1])) == [.register(node: 0)])
        #expect(client.submit(2, .command([2])) == [])
        #expect(client.submit(3, .query) == [.read(Self.attempt(3), node: 0)])
        #expect(
            client.registered(.success(Self.session)) == [
                .propose(Self.attempt(1), Self.label(1), [1], node: 0),
                .propose(Self.attempt(2), Self.label(2), [2], node: 0),
            ]
        )
        #expect(client.succeeded(1) == [])
        #expect(client.submit(4, .command([4])) == [.propose(Self.attempt(4), Self.label(3, first: 2), [4], node: 0)])
    }

    @Test("a session that a node does not grant in time is requested from the next one")
    func registersAgain() {
        var client = ClientRequests(nodeCount: 3)
        #expect(client.submit(1, .command([1])) == [.register(node: 0)])
        #expect(client.submit(2, .command([2])) == [])
        #expect(client.attemptTimedOut(2) == [])
        #expect(client.attemptTimedOut(1) == [.pause(milliseconds: 20)])
        #expect(client.pauseOver() == [.register(node: 1)])
        #expect(client.registered(.success(Self.session)).count == 2)
        #expect(client.registered(.success(SessionID(rawValue: 8))) == [])
        #expect(client.registered(.failure(.timeout)) == [])
        #expect(client.submit(3, .command([3])) == [.propose(Self.attempt(3), Self.label(3), [3], node: 1)])
    }

    @Test("a command with an unknown outcome is retried with its label on another node")
    func retriesUnknown() {
        var (client, _) = Self.client(1)
        #expect(client.failed(Self.attempt(0), .timeout) == [.pause(milliseconds: 20)])
        #expect(client.pauseOver() == [.propose(Self.attempt(0, 2), Self.label(1), [0], node: 1)])
        #expect(client.failed(Self.attempt(0, 1), .noLeader) == [], "the first try is not heard any more")
        #expect(client.attemptTimedOut(0) == [.pause(milliseconds: 40)])
        #expect(client.attemptTimedOut(0) == [], "none is under way")
        #expect(client.giveUp(0) == [.fail(0, .unknown)])
        #expect(client.count == 0)
    }

    @Test("a command that was never sent before its timeout is certainly not applied")
    func notDone() {
        var (client, _) = Self.client(1)
        #expect(client.failed(Self.attempt(0), .noLeader) == [.pause(milliseconds: 20)])
        #expect(client.giveUp(0) == [.fail(0, .notDone(.noLeader))])
        var (other, _) = Self.client(1)
        _ = other.failed(Self.attempt(0), .overloaded)
        #expect(other.giveUp(0, isCancelled: true) == [.fail(0, .notDone(.cancelled))])
        var (third, _) = Self.client(1)
        #expect(third.giveUp(0) == [.fail(0, .unknown)], "an attempt is in progress, so the outcome is unknown")
    }

    @Test("after a session has ended, only commands that were not applied get a new label", .proves("raft-3"))
    func sessionOver() {
        var (client, _) = Self.client(2)
        _ = client.failed(Self.attempt(1), .timeout)
        _ = client.pauseOver()
        #expect(client.failed(Self.attempt(0), .session(.unknownSession)) == [.register(node: 1)])
        #expect(client.failed(Self.attempt(1, 2), .session(.unknownSession)) == [.fail(1, .unknown)])
        let next = SessionID(rawValue: 9)
        #expect(
            client.registered(.success(next)) == [.propose(Self.attempt(0, 2), Self.label(1, of: next), [0], node: 1)]
        )
    }

    @Test("a client has at most as many open commands as servers store answers for")
    func window() {
        var (client, steps) = Self.client(4, window: 2)
        #expect(
            steps.dropFirst() == [
                .propose(Self.attempt(0), Self.label(1), [0], node: 0),
                .propose(Self.attempt(1), Self.label(2), [1], node: 0),
            ]
        )
        #expect(client.succeeded(1) == [], "the first one is still open")
        #expect(
            client.succeeded(0) == [
                .propose(Self.attempt(2), Self.label(3, first: 3), [2], node: 0),
                .propose(Self.attempt(3), Self.label(4, first: 3), [3], node: 0),
            ]
        )
    }

    @Test("pauses grow to 100 ms while attempts fail, and one response resets them")
    func pauses() {
        var (client, _) = Self.client(1)
        var pauses: [ClientRequests.Step] = []
        for number in 1...5 {
            pauses += client.failed(Self.attempt(0, number), .noLeader)
            _ = client.pauseOver()
        }
        #expect(pauses == [20, 40, 80, 100, 100].map { .pause(milliseconds: $0) })
        _ = client.succeeded(0)
        _ = client.submit(9, .query)
        #expect(client.failed(Self.attempt(9), .noLeader) == [.pause(milliseconds: 20)])
    }

    @Test("a command that is too large or whose answer is lost fails at once")
    func ends() {
        var (client, _) = Self.client(2)
        #expect(client.failed(Self.attempt(0), .tooLarge) == [.fail(0, .notDone(.tooLarge))])
        #expect(client.failed(Self.attempt(1), .session(.answerForgotten)) == [.fail(1, .answerLost)])
        #expect(client.count == 0)
    }

    @Test("a query whose answer is too large for one node is sent to another")
    func largeAnswer() {
        var (client, _) = Self.client(1)
        _ = client.submit(9, .query)
        #expect(client.failed(Self.attempt(9), .notDone(.answerTooLarge)) == [.pause(milliseconds: 20)])
        #expect(client.giveUp(9) == [.fail(9, .notDone(.answerTooLarge))])
    }

    @Test("when a client stops, proposed commands are unknown and all others not done")
    func stops() {
        var (client, _) = Self.client(2, window: 2)
        _ = client.submit(8, .query)
        _ = client.submit(9, .command([9]))
        #expect(
            client.stop() == [
                .fail(0, .unknown), .fail(1, .unknown), .fail(8, .notDone(.cancelled)), .fail(9, .notDone(.cancelled)),
            ]
        )
        #expect(client.count == 0 && client.pauseOver() == [] && client.succeeded(1) == [])
    }
}

extension ClientRequests {
    mutating func submit(_ id: ID, _ operation: Operation) -> [Step] { advance(submitted: [(id, operation)]) }

    mutating func succeeded(_ id: ID) -> [Step] { advance(succeeded: [id]) }
}
