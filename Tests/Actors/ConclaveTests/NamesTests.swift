// Imports what most programs import beside this library: an ambiguous name would not compile.

import Conclave
import ConclaveTestSupport
import Dispatch
import Foundation
import Synchronization
import Testing

@Suite(.admitted(.alone)) struct NamesTests {
    @Test("no public name is also in Foundation, Dispatch or Synchronization")
    func unambiguous() {
        let types: [Any.Type] = [
            ActorClock.self, ActorInfo.self, ActorRef<Int>.self, ActorSnapshot.self, ActorSystem.self,
            ActorThreads.self,
            ActorTimer.self, ActorTrap.self, Agent<Int>.self, AgentError.self, AskError.self,
            AutoShutdown.self, BackgroundWork.self, BlockedWorker.self, Channel<Int>.self,
            ChannelError.self, DeadLetter.self, EventCounts.self, Exit.self, ExitReason.self, FailureOutput.self,
            Mailbox.self, MailboxOverflow.self, Monitor.self, OnRestart.self, OnStop.self, OverdueHandler.self,
            PendingAsk.self, PoolError.self, PoolOptions.self, Probe<Int>.self, ProbeError.self, Registry.self,
            RegistryError.self, Reply<Int>.self, RestartBackoff.self, RestartIntensity.self, RestartType.self,
            SendError.self, Shutdown.self, SpawnError.self, SpawnOptions.self, StashFull.self, SupervisionError.self,
            SupervisionStrategy.self, Supervisor.self, SystemEvent.self, SystemSnapshot.self, Topic<Int>.self,
            LogLine.self, OnFailure.self, StartTimeout.self, TrapIsolation.self, WorkerPool<Int, Int>.self,
            FailedAsk.self, NoHook.self,
        ]
        #expect(Set(types.map { "\($0)" }).count == types.count)
    }
}
