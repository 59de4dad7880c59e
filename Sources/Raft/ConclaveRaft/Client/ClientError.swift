import Conclave

/// The request was not applied, and never will be.
///
/// ```swift
/// do {
///     print(try await client.submit(command))
/// } catch is NotDone {
///     print("not applied, so it is safe to submit the command again")
/// } catch is OutcomeUnknown {
///     print("perhaps applied, so a second submit could apply it twice")
/// } catch is AnswerLost {
///     print("applied")
/// }
/// ```
public struct NotDone: Error, Hashable, Sendable {
    /// Why the request was not applied.
    public enum Reason: Hashable, Sendable {
        /// No leader was found before the timeout; retrying is safe.
        case noLeader
        /// The request has waited too long behind others; retry later.
        case overloaded
        /// The command is too large for a log entry; do not retry.
        case tooLarge
        /// `StateMachine.canApply` rejects the command, or a member runs an older `StateMachine.machineVersion` than
        /// the command needs. The error's description names that member; retry after its upgrade.
        case unreadable
        /// The nodes' disks are full, and the command does not free space.
        case diskFull
        /// The nodes have reached their memory limit, and the command does not free memory.
        case outOfMemory
        /// The response exceeds 16 MB, the limit for queries that nodes with full disks forward to the leader.
        case answerTooLarge
        /// The task was cancelled or the client stopped before the request could be applied.
        case cancelled
    }

    /// Why the request was not applied.
    public let reason: Reason

    private var gap: VersionGap?

    package init(_ reason: Reason) { self.reason = reason }

    package init(_ gap: VersionGap) {
        reason = .unreadable
        self.gap = gap
    }
}

/// The outcome is unknown: the command may or may not be applied, now or later, but at most once.
///
/// ``NotDone`` has an example.
public struct OutcomeUnknown: Error, Hashable, Sendable {
    package init() {}
}

/// The command was applied once, but its response is lost: it was too large to cache for a retry, or cannot be decoded.
///
/// ``NotDone`` has an example.
public struct AnswerLost: Error, Hashable, Sendable {}

// `ChangeRefused` is no such proof: it may follow an unanswered attempt, or a change of the leader.
extension NotDone: EffectEvidence {
    package var provesNoEffect: Bool { true }
}

extension NotDone: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        switch reason {
        case .noLeader: "not done: no leader was found in time"
        case .overloaded: "not done: the cluster is overloaded"
        case .tooLarge: "not done: the command is too large for the log"
        case .unreadable: "not done: \(gap?.description ?? "the state machine cannot read the command")"
        case .diskFull: "not done: the disk of this node, or of most nodes, is full; delete data or free space"
        case .outOfMemory: "not done: the memory limit is reached; delete data or raise the limit"
        case .answerTooLarge: "not done: a node with a full disk cannot give an answer of more than 16 MB"
        case .cancelled: "not done: cancelled"
        }
    }
}

extension OutcomeUnknown: CustomStringConvertible {
    /// A human-readable description.
    public var description: String { "no answer in time: the command may or may not have been applied" }
}

extension AnswerLost: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        "the command was applied, but its response was too large to be stored, or is unreadable"
    }
}

/// A membership change or leadership transfer was refused.
///
/// The refused attempt did not change the membership, but an earlier, unanswered attempt of the same call may have.
/// A refused transfer may still change the leader. Read the status to find out.
public struct ChangeRefused: Error, Hashable, Sendable {
    /// Why the change was refused.
    public enum Reason: Hashable, Sendable, CaseIterable {
        /// A member already has this id.
        case alreadyMember
        /// Another member already uses this address.
        case portTaken
        /// A multi-step change promotes a member that is already a voter.
        case alreadyVoter
        /// A multi-step change demotes a member that is already a learner.
        case alreadyLearner
        /// The change names a node twice.
        case namedTwice
        case noSuchMember
        case noVoterLeft
        /// The learner did not catch up before the timeout, so promoting it would delay commits.
        case notCaughtUp
        /// The transfer target is not a voter.
        case notVoter
        /// The leader has not recently received a message from the transfer target, or a new node's address is
        /// unusable, or no majority of the voters after the change answers and is up to date.
        case unreachable
        /// The transfer target did not take over in time, so the leader is unchanged.
        case notTakenOver
        /// A node other than the requested one took over.
        case anotherLeads
        case noSuccessor
        /// The request timed out while another change was in progress.
        case busy
    }

    /// Why the change was refused.
    public let reason: Reason

    /// Replaces the reason's usual text.
    private let detail: String?

    init(_ reason: Reason, _ detail: String? = nil) {
        self.reason = reason
        self.detail = detail
    }

    static let noLiveMajority = ChangeRefused(.unreachable, "\(AdminRefusal.noLiveMajority)")
}

extension ChangeRefused: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        if let detail { return "refused: \(detail)" }
        return switch reason {
        case .alreadyMember: "refused: a member already has this id"
        case .portTaken: "refused: another member already uses this address"
        case .alreadyVoter: "refused: a node to be promoted already has a vote"
        case .alreadyLearner: "refused: a node to be demoted already has no vote"
        case .namedTwice: "refused: the change names a node twice"
        case .noSuchMember: "refused: no member has this id"
        case .noVoterLeft: "refused: the cluster would have no voter"
        case .notCaughtUp: "refused: the learner has not caught up in time"
        case .notVoter: "refused: the target has no vote"
        case .unreachable: "refused: the leader has not heard from the target recently"
        case .notTakenOver: "refused: the target did not take over in time; the leader continues"
        case .anotherLeads: "refused: a node other than the requested one took over"
        case .noSuccessor: "refused: no other voter can lead"
        case .busy: "refused: another change was in progress until the timeout"
        }
    }
}
