import ConclaveRaftLog
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("Requests to the leader", .admitted(.computing))
struct RemoteRequestsTests {
    /// Otherwise a client could get the response to another command or the value of another key.
    @Test("an answer to a request from before a restart matches no new request")
    func restart() {
        var before = RemoteRequests<Int>(process: 40)
        var after = RemoteRequests<Int>(process: .max)
        let old = before.add(1, isQuery: true, deadline: 10)
        let new = after.add(2, isQuery: false, deadline: 10)
        #expect(after.take(old)?.completion == nil)
        #expect(after.take(new)?.completion == 2)
        #expect(after.take(new)?.completion == nil && after.count == 0)
    }

    @Test("requests expire in order")
    func expiry() {
        var requests = RemoteRequests<Int>(process: 7)
        for deadline in 1...3 { _ = requests.add(deadline, isQuery: true, deadline: UInt64(deadline)) }
        #expect(requests.expire(at: 2).map(\.completion) == [1, 2])
        #expect(requests.count == 1)
    }

    /// Answers with as many bytes as a command or query says.
    private struct LongAnswers: StateMachine {
        mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int { command.count }
        static func encode(_ response: Int) -> [UInt8] { [UInt8](repeating: 7, count: response) }
        static func decode(response: [UInt8]) throws -> Int { response.count }
        static func encode(query: Int) -> [UInt8]? { Array("\(query)".utf8) }
        static func decode(query: [UInt8]) throws -> Int { Int(String(decoding: query, as: UTF8.self)) ?? 0 }
        func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {}
        mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {}
        func answer(_ query: Int) -> Int { query }
    }

    @Test("an answer that is too long for a message is replaced by the reason")
    func longAnswers() throws {
        let codec = RequestCodec(LongAnswers.self)
        let limit = WriteAheadLog.maximumPayloadBytes
        let answers = Mutex<[RemoteAnswer]>([])
        let note = { @Sendable (answer: RemoteAnswer) in answers.withLock { $0.append(answer) } }
        for sizeBytes in [limit, limit + 1] {
            let query = codec.query(Array("\(sizeBytes)".utf8), note) as? QueryCompletion<LongAnswers>
            try #require(query).answer(from: LongAnswers())
            try #require(codec.command(note) as? CommandCompletion<LongAnswers>).succeed(sizeBytes)
        }
        let longest = RemoteAnswer.response([UInt8](repeating: 7, count: limit))
        // `#expect` would print the bytes.
        let isRight =
            answers.withLock { $0 } == [longest, longest, .notDone(.answerTooLarge), .session(.answerForgotten)]
        #expect(isRight)
    }
}
