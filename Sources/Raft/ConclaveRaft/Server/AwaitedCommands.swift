import RaftCore

/// What the callers of a server do about a command that takes long.
package enum CommandCallers: Sendable {
    /// They have no timer, so each command ends at `requestTimeout`.
    case untimed
    /// They have timers, and repeat only the commands of sessions.
    case timed
    /// They repeat each command until it has a result. So a forwarded one times out when the leader's link breaks.
    case repeating
}

/// Finds the overdue commands that should not time out, because they only wait for slow disks (rule P45).
///
/// The caller would repeat such a command. If each commit took longer than the timeout, no attempt would get an answer.
struct AwaitedCommands {
    private let core: RaftCore
    private let process: UInt64
    private let callers: CommandCallers
    /// The sequence numbers of this process's commands in the log. Lazy, because usually no command is overdue.
    private lazy var appended: Set<UInt64> = {
        let ids = core.pendingEntries.compactMap { $0.kind == .command ? ProposalHeader.id(of: $0.payload) : nil }
        return Set(ids.filter { $0.process == process }.map(\.sequence))
    }()

    init(_ core: RaftCore, process: UInt64, callers: CommandCallers) {
        self.core = core
        self.process = process
        self.callers = callers
    }

    mutating func contains(_ payload: [UInt8]) -> Bool {
        guard callers != .untimed, core.leader != nil else { return false }
        guard let header = try? ProposalHeader.decode(payload).header else { return false }
        // A session's client gains nothing by a repetition if there is no other voter.
        let isSessionOfOnlyVoter = header.purpose != .command && core.configuration.voters == [core.id]
        guard callers == .repeating || isSessionOfOnlyVoter else { return false }
        return appended.contains(header.id.sequence)
    }
}
