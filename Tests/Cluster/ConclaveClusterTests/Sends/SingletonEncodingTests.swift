import Conclave
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

/// `sendWhenRoom` encodes a message for a remote singleton at the call, so that it can throw there.
@Suite(.admitted(.computing)) struct SingletonEncodingTests {
    private final class Tally: Sendable {
        let encodings = Atomic(0)
        let received = Mutex<[Int]>([])
    }

    private struct Parcel: Codable, Sendable, HasUnstoredProperties {
        struct Content: Codable {
            var number: Int
            var filling: [UInt8] = []
            var listener: ActorRef<Int>?
            var reply: Reply<Int>?
        }

        static let unstoredProperties: Set<String> = ["tally"]
        let content: Content
        var tally: Tally?

        init(_ content: Content, _ tally: Tally) {
            self.content = content
            self.tally = tally
        }

        init(from decoder: any Decoder) throws { content = try Content(from: decoder) }

        func encode(to encoder: any Encoder) throws {
            // The check for lost properties also encodes the first values of a type.
            if wireContext(of: encoder) != nil { tally?.encodings.add(1, ordering: .relaxed) }
            try content.encode(to: encoder)
        }
    }

    private struct Depot: Behavior {
        let tally: Tally

        func receive(_ parcel: consuming Parcel, _ context: borrowing Context<Parcel>) {
            let content = parcel.content
            tally.received.withLock { $0.append(content.number) }
            content.listener?.send(content.number)
            content.reply?(content.number)
        }
    }

    private struct Listener: Behavior {
        let tally: Tally

        func receive(_ number: consuming Int, _ context: borrowing Context<Int>) {
            tally.received.withLock { [number] in $0.append(number) }
        }
    }

    private let tally = Tally()
    private let pair: ServerPair
    private let router: ActorRef<Parcel>

    init() throws {
        // The first value of a type is also encoded to judge that type.
        var bytes: [UInt8] = []
        try WireFormat.encodeWhole(Parcel(.init(number: 0), Tally()), into: &bytes, limit: .max, context: nil)
        pair = try ServerPair()
        _ = try pair.home.singleton("depot") { [tally] _ in Depot(tally: tally) }
        router = try pair.away.singleton("depot", of: Parcel.self)
        try pair.simulation.advance(by: .seconds(1))
    }

    private var encodings: Int { tally.encodings.load(ordering: .relaxed) }
    private var received: [Int] { tally.received.withLock { $0 } }

    private func send(_ contents: [Parcel.Content]) throws {
        try pair.simulation.run { for content in contents { try await router.sendWhenRoom(Parcel(content, tally)) } }
        try pair.simulation.advance(by: .seconds(5))
    }

    @Test("each message is encoded once, and stays in order with plain sends")
    func once() throws {
        try pair.simulation.run {
            for number in 0..<100 {
                let parcel = Parcel(.init(number: number), tally)
                if number % 3 == 0 { router.send(parcel) } else { try await router.sendWhenRoom(parcel) }
            }
        }
        try pair.simulation.advance(by: .seconds(1))
        #expect(received == Array(0..<100))
        #expect(encodings == 100)
    }

    @Test("a mapped reference in a message that is encoded once reaches its actor")
    func reference() throws {
        let heard = Tally()
        let listener = try pair.away.system.spawn { Listener(tally: heard) }
        try send((0..<10).map { .init(number: $0, listener: listener.mapping { (number: Int) in number + 100 }) })
        #expect(heard.received.withLock { $0 } == Array(100..<110))
        #expect(encodings == 10)
    }

    @Test("a backlog keeps few encoded messages, and they stop counting when they have left")
    func limit() throws {
        let filling = [UInt8](repeating: 1, count: 1 << 20)
        let contents = (0..<8).map { Parcel.Content(number: $0, filling: filling) }
        try send(contents)
        #expect(encodings == 4 + 2 * 4)
        try pair.simulation.advance(by: .seconds(5))
        try send([.init(number: 8)])
        #expect(encodings == 13)
        #expect(received == Array(0...8))
    }
}
