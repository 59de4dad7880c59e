// swift-format-ignore-file: AllPublicDeclarationsHaveDocumentation

public import ConclaveActorSimulation

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

extension ExplorationFailure: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension SimulationError: LocalizedError { public var errorDescription: String? { "\(self)" } }
