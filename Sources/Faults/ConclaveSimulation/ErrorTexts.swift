public import ConclaveActorSimulation
public import ConclaveLinearizability
public import ConclaveRaft

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

extension ExplorationFailure: ConclaveError, LocalizedError {}
extension HistoryFileError: ConclaveError, LocalizedError {}
extension SimulationError: ConclaveError, LocalizedError {}
