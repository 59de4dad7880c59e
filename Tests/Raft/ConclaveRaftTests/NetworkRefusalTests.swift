import Conclave
import ConclaveNet
import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("Refusals in memory", .admitted(.realTime))
struct NetworkRefusalTests {
    /// Refuses all nodes, or none.
    private struct Door: TransportSink {
        let isShut: Bool

        func received(_ frame: UnsafeRawBufferPointer, from peer: NodeID, incarnation: UInt64?) {}
        func linkUp(_ peer: NodeID, incarnation: UInt64) {}
        func linkDown(_ peer: NodeID, _ reason: LinkFailure) {}
        func refusal(of handshake: Handshake, isInbound: Bool) -> Handshake.Refusal? { isShut ? .incarnation : nil }
    }

    private struct Presence: Behavior {
        typealias Message = Never

        let transport: any Transport
        let door: Door

        mutating func started(_ context: borrowing Context<Never>) throws {
            try transport.start(under: context, sink: door)
        }

        mutating func receive(_ message: consuming Never, _ context: borrowing Context<Never>) {}
    }

    @Test("a refused node is notified once, until one of the two nodes restarts")
    func toldOnce() throws {
        let network = RaftNetwork()
        let steps = TestSteps()
        let system = ActorSystem("refusals", scheduler: steps, time: TestClock())
        let told = Mutex<[NodeID]>([])
        func place(_ id: UInt64, isShut: Bool) throws -> any Transport {
            let handshake = Handshake(cluster: 1, node: NodeID(id), incarnation: 3)
            let transport = network.transport(of: handshake) { by in told.withLock { $0.append(by) } }
            try system.spawn { Presence(transport: transport, door: Door(isShut: isShut)) }
            steps.settle()
            return transport
        }
        let frame = WireCodec.encode(
            .notMember(.zero),
            stamp: IdentityStamp(stage: .empty, incarnation: 3, receiver: .founder)
        )
        let refused = try place(1, isShut: false)
        let refuser = try place(2, isShut: true)
        for _ in 0..<3 {
            refused.send(frame, to: NodeID(2))
            refuser.send(frame, to: NodeID(1))
        }
        #expect(told.withLock { $0 } == [NodeID(2)])
        let anew = try place(1, isShut: false)
        for _ in 0..<3 { anew.send(frame, to: NodeID(2)) }
        #expect(told.withLock { $0 } == [NodeID(2), NodeID(2)])
        system.kill()
        steps.settle()
    }
}
