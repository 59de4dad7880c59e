import RaftCore

/// Finds the overdue commands that should not time out, because they only wait for slow disks (rule P45).
///
/// The caller would repeat such a command. If each commit took longer than the timeout, no attempt would get an answer.
struct AwaitedCommands {
    private let core: RaftCore
    private let process: UInt64
    private let areAllRepeated: Bool
    /// The sequence numbers of this process's commands in the log. Lazy, because usually no command is overdue.
    private lazy var appended: Set<UInt64> = {
        let ids = core.pendingEntries.compactMap { $0.kind == .command ? ProposalHeader.id(of: $0.payload) : nil }
        return Set(ids.filter { $0.process == process }.map(\.sequence))
    }()

    /// - Parameter areAllRepeated: see `ConsensusOptions.repeatsCommands`.
    init(_ core: RaftCore, process: UInt64, areAllRepeated: Bool) {
        self.core = core
        self.process = process
        self.areAllRepeated = areAllRepeated
    }

    mutating func contains(_ payload: [UInt8]) -> Bool {
        guard core.leader != nil, let header = try? ProposalHeader.decode(payload).header else { return false }
        // A session's client repeats its commands too, and gains nothing by that if there is no other voter.
        let isSessionOfOnlyVoter = header.purpose != .command && core.configuration.voters == [core.id]
        guard areAllRepeated || isSessionOfOnlyVoter else { return false }
        return appended.contains(header.id.sequence)
    }
}
