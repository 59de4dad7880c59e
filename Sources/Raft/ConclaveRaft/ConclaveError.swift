public import Conclave
public import ConclaveNet
package import ConclaveRaftLog

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

/// An error of this package. Its `localizedDescription` is the text that it prints.
///
/// The errors of `Conclave` and `ConclaveNet` conform only in programs that also link this module.
public protocol ConclaveError: LocalizedError {}

extension ConclaveError {
    /// The text that the error prints.
    public var errorDescription: String? { "\(self)" }
}

extension AnswerLost: ConclaveError {}
extension ChangeRefused: ConclaveError {}
extension NotDone: ConclaveError {}
extension OutcomeUnknown: ConclaveError {}
extension RaftNodeError: ConclaveError {}
extension RaftPortTaken: ConclaveError {}
extension SessionRefusal: ConclaveError {}

// The modules below this one do not link Foundation.
extension ActorTrap: ConclaveError {}
extension AgentError: ConclaveError {}
extension AskCycle: ConclaveError {}
extension AskError: ConclaveError {}
extension ChannelError: ConclaveError {}
extension DiskError: ConclaveError {}
extension JobTimeLimitExceeded: ConclaveError {}
extension LogError: ConclaveError {}
extension MailboxOverflow: ConclaveError {}
extension OutputFull: ConclaveError {}
extension PoolError: ConclaveError {}
extension ProbeError: ConclaveError {}
extension RegistryError: ConclaveError {}
extension SendError: ConclaveError {}
extension SocketAddressError: ConclaveError {}
extension SocketError: ConclaveError {}
extension SpawnError: ConclaveError {}
extension StartTimeout: ConclaveError {}
extension StashFull: ConclaveError {}
extension SupervisionError: ConclaveError {}
