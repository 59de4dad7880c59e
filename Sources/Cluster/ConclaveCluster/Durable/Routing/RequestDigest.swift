package import Conclave
import ConclaveCoding

// A request id remembers these digests, so they are the same in all processes and builds. Neither is ever 0.

/// A digest of an encoded message's enum case, including nested cases such as `.payment(.refund(5))`.
///
/// Other arguments do not change it. All messages that are not enums have the same digest.
func caseDigest(of message: [UInt8]) -> UInt32 { fold(WireFormat.caseDigest(of: message)) }

/// A digest of a message with its arguments. It ignores replies, nil fields, and the order of sets and dictionaries.
///
/// All messages that cannot be encoded have the same digest.
func argumentDigest(of message: some Encodable) -> UInt32 { fold((try? WireFormat.contentDigest(of: message)) ?? 0) }

private func fold(_ digest: UInt64) -> UInt32 { max(1, UInt32(digest >> 32)) }

extension Reply: OmittedFromDigest {}
