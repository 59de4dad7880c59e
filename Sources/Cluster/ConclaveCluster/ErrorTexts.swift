// swift-format-ignore-file: AllPublicDeclarationsHaveDocumentation

package import ConclaveCoding
public import ConclaveRemote

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

extension ClusterError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension CodingFailure: LocalizedError { package var errorDescription: String? { "\(self)" } }
extension JobFailure: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension JobRetry: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension RemoteError: LocalizedError { public var errorDescription: String? { "\(self)" } }
