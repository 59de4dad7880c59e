import Conclave
import ConclaveActorSimulation
import ConclaveFaultSites
import ConclaveTestSupport
import Foundation
import Testing

@Suite(.admitted(.realTime)) struct FaultSiteTests {
    private static var firing: [PlantedBug] { PlantedBug.allCases.filter(\.fires) }

    @Test("only the planted bug fires, and only until its scope ends")
    func scope() {
        #expect(Self.firing.isEmpty)
        PlantedBug.planting(.earlyReply) {
            #expect(throws: CancellationError.self) {
                try PlantedBug.planting(.lateCall) {
                    #expect(Self.firing == [.lateCall])
                    throw CancellationError()
                }
            }
            #expect(Self.firing == [.earlyReply])
        }
        #expect(Self.firing.isEmpty)
    }

    @Test("threads do not see each other's bugs")
    func threads() {
        let seen = Guarded<[[PlantedBug]]>([])
        let hasPlanted = DispatchSemaphore(value: 0)
        let mayEnd = DispatchSemaphore(value: 0)
        PlantedBug.planting(.earlyReply) {
            Thread.detachNewThread {
                seen.withLock { $0.append(Self.firing) }
                PlantedBug.planting(.lateCall) {
                    seen.withLock { $0.append(Self.firing) }
                    hasPlanted.signal()
                    mayEnd.wait()
                }
            }
            hasPlanted.wait()
            seen.withLock { $0.append(Self.firing) }
            mayEnd.signal()
        }
        #expect(seen.withLock { $0 } == [[], [.lateCall], [.earlyReply]])
    }

    private struct Relay: Behavior {
        func receive(_ message: consuming [ActorRef<Int>], _ context: borrowing Context<[ActorRef<Int>]>) {
            for receiver in copy message { receiver.send(0) }
        }
    }

    private struct Receiver: Behavior {
        let onMessage: @Sendable () -> Void

        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) { onMessage() }
    }

    @Test("a planted bug also fires on the threads that continue an interrupted step")
    func helperThreads() throws {
        let home = ObjectIdentifier(Thread.current)
        let firedOnHelpers = Guarded<Set<Bool>>([])
        let note: @Sendable () -> Void = {
            guard ObjectIdentifier(Thread.current) != home else { return }
            firedOnHelpers.withLock { _ = $0.insert(PlantedBug.earlyReply.fires) }
        }
        _ = try PlantedBug.planting(.earlyReply) {
            try Simulation.explore(seeds: 50) { simulation in
                let system = try simulation.machine("only") { _ in }.system
                let receivers = try (0..<3).map { _ in try system.spawn { Receiver(onMessage: note) } }
                try system.spawn { Relay() }.send(receivers)
                try simulation.settle()
            }
        }
        #expect(firedOnHelpers.withLock { $0 } == [true])
    }
}
