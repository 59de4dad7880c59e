// swift-format-ignore-file: AllPublicDeclarationsHaveDocumentation

public import ConclaveActorSimulation
public import ConclaveLinearizability

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

extension ExplorationFailure: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension HistoryFileError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension SimulationError: LocalizedError { public var errorDescription: String? { "\(self)" } }
