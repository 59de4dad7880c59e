// swift-format-ignore-file: AllPublicDeclarationsHaveDocumentation

public import Conclave
public import ConclaveNet
package import ConclaveRaftLog

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

// Without these conformances, `localizedDescription` says only "error 1".
extension AnswerLost: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension ChangeRefused: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension NotDone: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension OutcomeUnknown: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension RaftNodeError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension RaftPortTaken: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension SessionRefusal: LocalizedError { public var errorDescription: String? { "\(self)" } }

// The modules below this one do not link Foundation.
extension ActorTrap: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension AgentError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension AskCycle: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension AskError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension ChannelError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension DiskError: LocalizedError { package var errorDescription: String? { "\(self)" } }
extension JobTimeLimitExceeded: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension LogError: LocalizedError { package var errorDescription: String? { "\(self)" } }
extension MailboxOverflow: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension OutputFull: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension PoolError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension ProbeError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension RegistryError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension SendError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension SocketAddressError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension SocketError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension SpawnError: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension StartTimeout: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension StashFull: LocalizedError { public var errorDescription: String? { "\(self)" } }
extension SupervisionError: LocalizedError { public var errorDescription: String? { "\(self)" } }
