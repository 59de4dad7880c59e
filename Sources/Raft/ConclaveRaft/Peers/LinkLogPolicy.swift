import Conclave
package import ConclaveNet
package import RaftCore

/// Decides which events of one port's links an operator must see: each change once, even if a link keeps retrying.
///
/// A pure value. `LinkLog` has the texts for a program, and `conclave node` has texts that name its flags.
///
/// An outage is logged once, and so is its end. A refused link is logged once, and again when the reason changes. A TLS
/// failure is logged once a minute for each peer and direction, and a refused incoming connection once a minute for
/// each sender and reason.
package struct LinkLogPolicy: Sendable {
    package enum Entry: Sendable {
        case lost(NodeID, LinkFailure)
        case unreachable(NodeID, LinkFailure)
        /// A link that was already down has an unresolved name, or gets no answer to its TLS handshake.
        case stillDown
        /// A link is up again after an entry about its failure.
        case restored(NodeID)
        case refused(Refusal)
        case tlsFailed(NodeID, TLSError)
        /// This server closed an inbound connection because of what it received.
        case closed(NodeID?, LinkFailure)
        case timingConflicts(NodeID)
        case unencrypted(NodeID, cause: String)
        case addressOverridden(AddressOverride)
    }

    package struct Refusal: Hashable, Sendable {
        package let peer: NodeID?
        package let reason: LinkRefusal
        /// False if both sides refuse each other.
        package let isByPeer: Bool

        fileprivate init(_ peer: NodeID?, _ reason: LinkRefusal, isByPeer: Bool) {
            self.peer = peer
            self.reason = reason
            self.isByPeer = isByPeer && reason != .timing
        }
    }

    private enum State: Equatable {
        case linked
        /// The link is down, but its entry is deferred: the peer was never connected, or a recent loss has an entry.
        case awaited(since: UInt64)
        case lost
        case refused(Refusal)
    }

    private enum Subject: Hashable {
        case refusal(Refusal)
        case frame(NodeID?)
        case timing(NodeID)
        case anonymousTLS
    }

    private struct TLSSubject: Hashable {
        let peer: NodeID
        let isInbound: Bool
        /// A peer that stops causes this kind, which must not hide the others.
        let isUnanswered: Bool
    }

    /// A peer counts as unreachable only after this time, because it may still be starting.
    private static let gracePeriod = Duration.seconds(1).nanoseconds
    /// The loss of a flapping link is logged once in this interval.
    private static let lossInterval = Duration.seconds(10).nanoseconds
    /// Each subject is logged once in this interval.
    private static let subjectInterval = Duration.seconds(60).nanoseconds
    /// The most subjects in one interval, because a hostile program can connect under any id.
    package static let subjectLimit = 20

    private var links: [NodeID: State] = [:]
    private var losses: [NodeID: WarningLimit] = [:]
    /// Peers whose name has failed to resolve since their link was last up.
    private var unresolved: Set<NodeID> = []
    /// Invariant: at most `subjectLimit`.
    private var subjects: [Subject: WarningLimit] = [:]
    /// Apart from `subjects`, so that strangers cannot hide an attack. Its peers were dialled or have authenticated.
    private var tlsSubjects: [TLSSubject: WarningLimit] = [:]
    /// Apart from `subjects` too. Its peers have authenticated.
    private var plainLinks: [NodeID: WarningLimit] = [:]

    package init() {}

    /// Returns what to log, if anything. `now` is in nanoseconds of a monotonic clock.
    package mutating func entry(for event: NetworkEvent, at now: UInt64) -> Entry? {
        switch event {
        case .linked(let peer, let hasConflictingTiming): linked(peer, hasConflictingTiming, now)
        case .linkFailed(let peer, let failure, _): failed(peer, failure, now)
        case .peerConnectionEnded(let peer, let failure): ended(peer, failure, now)
        case .unencrypted(let peer, let cause):
            plainLinks[peer, default: WarningLimit()].allows(at: now, every: Self.subjectInterval)
                ? .unencrypted(peer, cause: cause) : nil
        case .addressOverridden(let change): .addressOverridden(change)
        case .framesDropped, .listener: nil
        }
    }

    private mutating func linked(_ peer: NodeID, _ hasConflictingTiming: Bool, _ now: UInt64) -> Entry? {
        let before = links.updateValue(.linked, forKey: peer)
        unresolved.remove(peer)
        if hasConflictingTiming { return allows(.timing(peer), now) ? .timingConflicts(peer) : nil }
        switch before {
        case .lost, .refused: return .restored(peer)
        case .linked, .awaited, nil: return nil
        }
    }

    private mutating func failed(_ peer: NodeID, _ failure: LinkFailure, _ now: UInt64) -> Entry? {
        let hasNewCause: Bool
        switch failure {
        case .refused(let reason): return refusedLink(to: peer, Refusal(peer, reason, isByPeer: false))
        case .refusedByPeer(let reason): return refusedLink(to: peer, Refusal(peer, reason, isByPeer: true))
        case .moved, .stopped: return nil
        case .encryption(.unanswered): hasNewCause = allows(.unanswered, of: peer, isInbound: false, now)
        case .encryption(let error):
            // This may be an attack, so it is logged even if the link's loss already was.
            guard allows(error, of: peer, isInbound: false, now) else {
                if links[peer] == .linked { links[peer] = .awaited(since: now) }
                return nil
            }
            links[peer] = .lost
            return .tlsFailed(peer, error)
        case .unresolved: hasNewCause = unresolved.insert(peer).inserted
        case .closed, .socket, .badFrame, .badPayload, .timeout, .silent, .unexpectedBytes, .tooManyUnfinishedFrames:
            hasNewCause = false
        }
        return markDown(peer, failure, now) ?? (hasNewCause ? .stillDown : nil)
    }

    private mutating func markDown(_ peer: NodeID, _ failure: LinkFailure, _ now: UInt64) -> Entry? {
        switch links[peer] {
        case .linked where losses[peer, default: WarningLimit()].allows(at: now, every: Self.lossInterval):
            links[peer] = .lost
            return .lost(peer, failure)
        case .linked, nil:
            links[peer] = .awaited(since: now)
            return nil
        case .awaited(let since) where now >= since + Self.gracePeriod:
            links[peer] = .lost
            return .unreachable(peer, failure)
        case .awaited, .lost, .refused: return nil
        }
    }

    private mutating func refusedLink(to peer: NodeID, _ refusal: Refusal) -> Entry? {
        links.updateValue(.refused(refusal), forKey: peer) == .refused(refusal) ? nil : .refused(refusal)
    }

    /// Handles a closed inbound connection. A normal close is not logged, because the outbound link notices it too.
    private mutating func ended(_ peer: NodeID?, _ failure: LinkFailure, _ now: UInt64) -> Entry? {
        let refusal: Refusal
        switch failure {
        case .refused(let reason): refusal = Refusal(peer, reason, isByPeer: false)
        case .refusedByPeer(let reason): refusal = Refusal(peer, reason, isByPeer: true)
        case .encryption(let error):
            let isNew =
                if let peer { allows(error, of: peer, isInbound: true, now) } else { allows(.anonymousTLS, now) }
            return isNew ? .closed(peer, failure) : nil
        case .badFrame, .badPayload, .unexpectedBytes, .tooManyUnfinishedFrames:
            return allows(.frame(peer), now) ? .closed(peer, failure) : nil
        case .closed, .socket, .unresolved, .timeout, .silent, .moved, .stopped: return nil
        }
        return allows(.refusal(refusal), now) ? .refused(refusal) : nil
    }

    private mutating func allows(_ subject: Subject, _ now: UInt64) -> Bool {
        subjects = subjects.filter { $0.value.isQuiet(at: now) }
        guard subjects.count < Self.subjectLimit else { return false }
        return subjects[subject, default: WarningLimit()].allows(at: now, every: Self.subjectInterval)
    }

    private mutating func allows(_ error: TLSError, of peer: NodeID, isInbound: Bool, _ now: UInt64) -> Bool {
        let subject = TLSSubject(peer: peer, isInbound: isInbound, isUnanswered: error == .unanswered)
        return tlsSubjects[subject, default: WarningLimit()].allows(at: now, every: Self.subjectInterval)
    }
}
