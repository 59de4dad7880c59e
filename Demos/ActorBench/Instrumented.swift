// The cost of an instrument: ping-pong without one, with an empty one, and with one that measures.

import Conclave
import Dispatch
import Synchronization

extension Benchmark {
    static let instrumented = Benchmark(
        name: "instrument",
        title: "round trips of ping-pong without an instrument, with an empty one, and with one that times each wait",
        operations: 2_000_000,
        contenders: [
            .conclave { try await conclavePingPong(1, $0) },
            Contender(name: "empty", fraction: 2) { try await conclavePingPong(1, $0, Nothing()) },
            Contender(name: "waiting-times", fraction: 2) { try await conclavePingPong(1, $0, Waits()) },
        ],
        remark: "all of them Conclave's actors"
    )
}

/// An instrument whose methods do nothing.
private struct Nothing: ActorInstrument {}

/// A typical instrument: measures the time from sending a message to the start of its handler.
private final class Waits: ActorInstrument {
    private let sum = Atomic<UInt64>(0)

    func messageSent(to actor: ActorInfo, from sender: ActorInfo?) -> UInt64 { DispatchTime.now().uptimeNanoseconds }

    func handlerBegins(in actor: ActorInfo, mark: UInt64?) {
        if let mark { sum.add(DispatchTime.now().uptimeNanoseconds - mark, ordering: .relaxed) }
    }
}
