// Examples of Sources/Manual/Actors/*.md
// Examples of Sources/Manual/Reference/FromSwiftActors.md

import Conclave
import Dispatch
import Testing

enum BridgeExamples {
    /// Stands for the type of swift-distributed-tracing.
    nonisolated struct ServiceContext { @TaskLocal static var current: ServiceContext? }

    /// These stand for the types of swift-metrics.
    nonisolated enum Metrics {
        struct Timer {
            let label: String
            let dimensions: [(String, String)]
            func recordNanoseconds(_ duration: UInt64) {}
        }
    }
    nonisolated struct Counter {
        let label: String
        let dimensions: [(String, String)]
        func increment() {}
    }

    struct Traces: ActorInstrument {
        let carriedValues = [CarriedValue(ServiceContext.$current)]
    }

    struct ActorMetrics: ActorInstrument {
        func messageSent(to actor: ActorInfo, from sender: ActorInfo?) -> UInt64 {
            DispatchTime.now().uptimeNanoseconds
        }
        func handlerBegins(in actor: ActorInfo, mark: UInt64?) {
            guard let mark else { return }
            Metrics.Timer(label: "actor_mailbox_wait", dimensions: [("behavior", actor.behaviorName)])
                .recordNanoseconds(DispatchTime.now().uptimeNanoseconds - mark)
        }
        func handlerEnded(in actor: ActorInfo, error: (any Error)?) {
            let outcome = error == nil ? "handled" : "failed"
            Counter(label: "actor_messages", dimensions: [("behavior", actor.behaviorName), ("outcome", outcome)])
                .increment()
        }
    }

    static func run() async throws {
        let measured = ActorSystem("bank", instrument: ActorMetrics())
        let traced = ActorSystem("bank", instrument: Traces())
        for system in [measured, traced] {
            let account = try system.spawn { BankGuides.Account() }
            #expect(try await account.ask { .balance($0) } == 0)
            await system.shutdown()
        }
    }
}
