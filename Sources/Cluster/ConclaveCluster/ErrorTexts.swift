package import ConclaveCoding
public import ConclaveRaft
public import ConclaveRemote

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

extension ClusterError: ConclaveError, LocalizedError {}
extension CodingFailure: ConclaveError, LocalizedError {}
extension JobFailure: ConclaveError, LocalizedError {}
extension JobRetry: ConclaveError, LocalizedError {}
extension RemoteError: ConclaveError, LocalizedError {}
